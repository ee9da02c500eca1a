#include "node/sentinel/sentinel_sessions.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "node/acl/access_control.h"
#include "node/api/command_words.h"
#include "node/net/reply_mode.h"
#include "node/sentinel/sentinel_commands.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr size_t kMaxSentinelSubscriptions = 256;  // of one client

// These run as on the data port. None may touch data or affect other clients.
// clang-format off
constexpr std::string_view kSharedCommands[] = {
    "acl|cat", "acl|genpass", "acl|help", "acl|whoami", "auth", "client|caching", "client|capa", "client|getname",
    "client|getredir", "client|help", "client|id", "client|info", "client|no-evict", "client|no-touch", "client|reply",
    "client|setinfo", "client|setname", "client|tracking", "client|trackinginfo", "command", "command|count",
    "command|docs", "command|getkeys", "command|getkeysandflags", "command|help", "command|info", "command|list",
    "hello", "ping", "quit"};
// clang-format on
// These too, but they describe users and other clients, so they need the same permission as there.
constexpr std::string_view kRestrictedCommands[] = {"acl|dryrun", "acl|getuser", "acl|list",
                                                    "acl|log",    "acl|users",   "client|list"};

bool IsRestricted(const CommandSpec& spec) { return std::ranges::count(kRestrictedCommands, FullName(spec)) != 0; }

bool IsSentinelSubcommand(Args argv, std::string_view name) {
  return argv.size() > 1 && IsWord(argv[0], "sentinel") && IsWord(argv[1], name);
}

// Whether a node that cannot name the primary serves this command. Many clients try the next Sentinel only if the
// connection fails, so it closes the connection instead of answering a handshake or a lookup. Subscribers stay, because
// the next event may be +switch-master, and CKQUORUM tells an operator what is wrong.
bool ServedWithoutPrimary(const ClientSession& s, Args argv) {
  return IsSentinelSubcommand(argv, "ckquorum") ||
         (s.st.subscribed() && !IsWord(argv[0], "sentinel") && !IsWord(argv[0], "info"));
}

constexpr CommandSpec OwnCommand(const char* name, int arity) { return {name, arity, 0, 0, Scope::kSession, nullptr}; }
constexpr CommandSpec kOwnCommands[] = {
    OwnCommand("info", -1),     OwnCommand("psubscribe", -2), OwnCommand("punsubscribe", -1), OwnCommand("role", 1),
    OwnCommand("sentinel", -2), OwnCommand("subscribe", -2),  OwnCommand("unsubscribe", -1),
};

}  // namespace

SentinelSessions::Snapshot SentinelSessions::Observe() const {
  // Not the loop's topology, which does not change during a long script.
  return {node_->topology(), role_->CheckServing().ok()};
}

AddressChoice SentinelSessions::ChoiceOf(const ClientSession& s) const {
  std::string own_ip = s.st.laddr.substr(0, s.st.laddr.rfind(':'));
  std::erase_if(own_ip, [](char c) { return c == '[' || c == ']'; });
  return {loop_->config().cluster_preferred_endpoint_type == "hostname", s.st.ipv6, s.st.tls, std::move(own_ip)};
}

const CommandSpec* SentinelSessions::Find(Args argv) const {
  for (const CommandSpec& spec : kOwnCommands) {
    if (IsWord(argv[0], spec.name)) return &spec;
  }
  const CommandSpec* const spec = lookup_(argv);
  if (spec == nullptr || std::ranges::count(kSharedCommands, FullName(*spec)) != 0) return spec;
  // What rename-command hides on the data port stays hidden.
  return IsRestricted(*spec) && node_->acl()->renames().Find(argv) == spec ? spec : nullptr;
}

std::optional<std::string> SentinelSessions::Authorize(ClientSession& s, const CommandSpec& spec, Args argv) const {
  AccessControl& acl = *node_->acl();
  const std::string_view name = spec.name;
  const bool failover = IsSentinelSubcommand(argv, "failover"), restricted = IsRestricted(spec);
  const bool authenticated = acl.Refresh(&s.st) && (s.st.authenticated || acl.open());
  if (!authenticated && (spec.flags & kFlagNoAuth) == 0 && (failover || restricted || loop_->config().sentinel_auth))
    return "NOAUTH Authentication required.";
  if (s.st.subscribed() && s.st.resp == 2 && !name.ends_with("subscribe") && name != "ping" && name != "quit") {
    return fmt::format(
        "ERR Can't execute '{}': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context",
        FullName(spec));
  }
  if (restricted) return acl.Authorize(*s.st.account, spec, argv, 0, AclContext::kTopLevel, &s);
  if (!failover) return std::nullopt;
  constexpr std::string_view kEquivalent[] = {"cluster", "failover"};
  return acl.Authorize(*s.st.account, *lookup_(Args(kEquivalent)), kEquivalent, 0, AclContext::kTopLevel, &s);
}

void SentinelSessions::Execute(ClientSession& s, Args argv) {
  const Snapshot now = Observe();
  const SentinelView view = now.View(ChoiceOf(s));
  if (!view.knows_primary() && !ServedWithoutPrimary(s, argv)) return s.Close(/*after_replies=*/true);
  const ClientReplyMode mode = s.st.reply_mode;
  const size_t start = s.out.size();
  s.Write(&s.out, [&](ReplyWriter& reply) { Run(s, argv, view, reply); });
  if (s.park != Park::kDeferred) ApplyReplyMode(s, mode, start);
  // CLIENT NO-EVICT is accepted without permission, so it must not lift a limit.
  s.st.no_evict = false;
}

void SentinelSessions::Run(ClientSession& s, Args argv, const SentinelView& view, ReplyWriter& reply) {
  const CommandSpec* const spec = Find(argv);
  if (spec == nullptr) {
    // As on the data port, the body of an HTTP request must not run as commands.
    if (IsWord(argv[0], "post") || IsWord(argv[0], "host:")) return s.Close(/*after_replies=*/false);
    const auto find = [this](Args words) { return Find(words); };
    return UnknownCommand(argv, find, &reply);
  }
  if (!ArityOk(*spec, argv.size())) return WrongArity(*spec, &reply);
  if (const std::optional<std::string> error = Authorize(s, *spec, argv)) return reply.Error(*error);
  s.last_spec = spec;
  ++s.st.total_commands;

  Call call{.spec = spec,
            .argv = argv,
            .reply = &reply,
            .caller = s.caller(),
            .session = &s,
            .loop = loop_,
            .node = node_,
            .config = &loop_->config()};
  if (spec->run != nullptr) return spec->run(call);
  const std::string_view name = spec->name;
  if (name.ends_with("subscribe")) return ChangeSubscriptions(s, name, argv.subspan(1), &reply);
  if (name == "role") return RunSentinelRole(call);
  name == "info" ? RunSentinelInfo(call, view) : RunSentinel(call, view);
}

void SentinelSessions::ChangeSubscriptions(ClientSession& s, std::string_view command, Args names, ReplyWriter* reply) {
  const SubscriptionKind kind = command.starts_with('p') ? SubscriptionKind::kPattern : SubscriptionKind::kChannel;
  const bool adds = !command.ends_with("unsubscribe");
  if (s.subscriber == nullptr) s.subscriber = std::make_unique<Subscriber>(&s);
  Subscriber* const subscriber = s.subscriber.get();
  if (adds && subscriber->total() + names.size() > kMaxSentinelSubscriptions)
    return reply->Error(
        fmt::format("ERR A client of sentinel-port can have {} subscriptions", kMaxSentinelSubscriptions));
  if (registry_.empty()) published_ = Observe();

  const auto confirm = [&](const std::string_view* name) {
    reply->Push(3);
    reply->Bulk(command);
    name != nullptr ? reply->Bulk(*name) : reply->Null();
    reply->Integer(static_cast<int64_t>(subscriber->total()));
  };
  const auto change = [&](std::string_view name) {
    adds ? registry_.Subscribe(subscriber, kind, name) : registry_.Unsubscribe(subscriber, kind, name);
    confirm(&name);
  };
  if (!names.empty()) {
    std::ranges::for_each(names, change);
  } else if (subscriber->count(kind) != 0) {
    std::ranges::for_each(subscriber->names(kind), change);
  } else {
    confirm(nullptr);
  }
  s.st.channels = static_cast<uint32_t>(subscriber->count(SubscriptionKind::kChannel));
  s.st.patterns = static_cast<uint32_t>(subscriber->count(SubscriptionKind::kPattern));
}

void SentinelSessions::Forget(ClientSession& s) {
  if (s.subscriber != nullptr) registry_.Drop(s.subscriber.get());
  s.st.channels = s.st.patterns = 0;
}

void SentinelSessions::PublishEvents() {
  if (registry_.empty()) return;
  const Snapshot now = Observe();
  if (const SentinelView view = now.View({}); !view.knows_primary() && !view.reaches_majority()) CloseSubscribers();
  // A moment without a primary must not hide the switch from one to the next.
  if (now == published_ || now.topology == nullptr || now.topology->owner[0] == bus::kNobody) return;
  const Snapshot before = std::exchange(published_, now);
  std::set<AddressChoice> choices;
  for (const ClientSession* s : connections_->sessions()) {
    if (s->st.sentinel && s->st.subscribed()) choices.insert(ChoiceOf(*s));
  }
  const std::string& name = loop_->config().sentinel_primary_name;
  for (const AddressChoice& choice : choices) {
    for (const SentinelEvent& event : SentinelEventsBetween(before.View(choice), now.View(choice), name))
      Deliver(event, choice);
  }
}

void SentinelSessions::CloseSubscribers() {
  for (ClientSession* s : connections_->sessions()) {
    if (s->st.sentinel && s->st.subscribed() && !s->st.close_after_reply) s->Close(/*after_replies=*/true);
  }
}

void SentinelSessions::Deliver(const SentinelEvent& event, const AddressChoice& choice) {
  registry_.ForEachReceiver(/*sharded=*/false, event.channel, [&](Subscriber& subscriber, const Channel* pattern) {
    auto& s = *static_cast<ClientSession*>(subscriber.owner);
    if (ChoiceOf(s) != choice) return;
    Buffer text;
    ReplyWriter push(&text, s.st.resp);
    push.Push(pattern != nullptr ? 4 : 3);
    push.Bulk(pattern != nullptr ? "pmessage" : "message");
    if (pattern != nullptr) push.Bulk(pattern->name);
    push.Bulk(event.channel);
    push.Bulk(event.message);
    connections_->Push(s, text.view());
  });
}

}  // namespace skein::node
