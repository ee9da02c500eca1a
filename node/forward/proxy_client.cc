#include "node/forward/proxy_client.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/acl/access_control.h"
#include "node/api/database_choice.h"
#include "node/api/refusals.h"
#include "node/catalog/catalog_service.h"
#include "node/forward/peers.h"
#include "node/shards/write_holds.h"
#include "node/util/numbers.h"
#include "node/util/words.h"

namespace skein::node {

std::optional<Outcome> ProxyClient::Forward(const Prepared& p, Args argv, std::string_view input) {
  const bool idle = spanning_ == nullptr && queue_.empty();
  DoubtfulInput& doubtful = queue_.doubtful_input();
  if (doubtful.exhausted() || refused_watch_ == RefusedWatch::kReported) [[unlikely]] {
    if (!idle) return Await(/*until_empty=*/true);
    if (doubtful.exhausted()) doubtful.End();
    if (refused_watch_ == RefusedWatch::kReported) Discard();
  }
  if (idle) queue_.BeginWait();
  const size_t size = p.end - p.begin, buffered = input.size() - size;
  const std::optional<Outcome> outcome = Dispatch(p, argv, input);
  if (outcome == Outcome::kAgain) return outcome;
  if (doubtful.active()) [[unlikely]]
    doubtful.Consume(s_, size, buffered, context_->loop->now_mono_ms());
  if (refused_watch_ == RefusedWatch::kFirst) [[unlikely]]
    ReviewRefusedWatch(buffered);
  return outcome;
}

std::optional<Outcome> ProxyClient::Dispatch(const Prepared& p, Args argv, std::string_view input) {
  if (s_.unsent_bytes() > SessionLimits::kMinOutputMark && context_->connections->limits().Postpones(s_, input.size()))
      [[unlikely]] {
    context_->connections->Park(s_, Park::kOutput);
    return Outcome::kAgain;
  }
  if (spanning_ != nullptr) return FollowSpanning(p, argv, input);
  if (!queue_.accepts()) return Await(/*until_empty=*/false);
  if (queue_.tracking() != nullptr && !queue_.tracking()->Admits(/*idle=*/queue_.empty())) [[unlikely]]
    return Await(/*until_empty=*/true);
  if (!p.recognized()) [[unlikely]] {
    inquiry_.reset();  // the client may have lost its login while it waited
    if (transaction_ != nullptr) transaction_->broken = true;
    if (!queue_.empty()) return Await(/*until_empty=*/true);
    // The dispatcher replies that the transaction has been discarded.
    if (p.info != nullptr && p.info->word == TransactionWord::kExec) Discard();
    return std::nullopt;
  }
  const CommandSpec& spec = p.spec();
  const Routing& routing = context_->api->routing();
  const bool closed = !routing.ServesDatabase(s_.st.db);
  if (closed && transaction_ == nullptr && !watching() && inquiry_ == nullptr) [[unlikely]] {
    if (const uint32_t id = CurrentDatabaseId(routing.topology(), s_.st.db); id != s_.st.db) return Reselect(id);
  }
  const Command c = CommandOf(p, argv, input);
  if (queue_.refuses_writes() && (transaction_ != nullptr ? p.info->word == TransactionWord::kExec : c.writes()))
      [[unlikely]] {
    ++p.info->forwarded;
    return Refuse(c, queue_.WriteRefusal());
  }
  const Route route = c.policy.route;
  const bool local = route == Route::kLocal || route == Route::kConnection || route == Route::kUnsubscribe;
  // QUIT and RESET are not queued.
  if (local && (transaction_ == nullptr || IsCommand(spec, "quit") || IsCommand(spec, "reset"))) return RunLocally(c);
  // The dispatcher has the error for a subscriber.
  if (s_.st.subscribed() && s_.st.resp == 2 && route != Route::kSubscribe) return RunLocally(c);
  const bool lacks_users = LacksCurrentUsers();
  if (lacks_users) [[unlikely]] {
    if (const std::optional<Outcome> waits = AwaitUsers()) return waits;
  }
  ++p.info->forwarded;  // Refuse takes this back.
  if (!s_.st.account->needs_no_check()) {
    if (const std::optional<Outcome> refused = Authorize(c)) return refused;
  }
  s_.last_spec = &spec;
  // If MULTI were refused, the commands that follow it in a pipeline could run one by one.
  if (p.info->word == TransactionWord::kMulti || p.info->word == TransactionWord::kDiscard)
    return OnTransactionCommand(c);
  if (context_->peers->epoch() == 0) [[unlikely]]
    return Refuse(c, kLoading);
  if (lacks_users) [[unlikely]]
    return Refuse(c, kAwaitsSharedUsers);
  if (closed && (route == Route::kKeys || route == Route::kSplit || CoversDatabase(spec))) [[unlikely]]
    return Refuse(c, kDatabaseChanging);
  if (route == Route::kTransaction) return OnTransactionCommand(c);
  if (transaction_ != nullptr) return Queue(c);
  switch (route) {
    case Route::kRefused:
      return Refuse(c, c.policy.refusal);
    case Route::kSubscribe:
      return Subscribe(c);
    case Route::kAllShards:
    case Route::kAllNodes:
      return SendToAll(c);
    case Route::kWait:
      return SendWait(c);
    default:
      if (p.kind != Prepared::Kind::kCrossSlot) return SendToSlot(c);
      return route == Route::kSplit ? SendSplit(c) : Refuse(c, kProxyCrossSlot);
  }
}

ProxyClient::Command ProxyClient::CommandOf(const Prepared& p, Args argv, std::string_view input) const {
  const auto shares_state = [this] { return context_->node->catalog()->shares(); };
  // In a whole database, DBSIZE and its like go to one slot, as commands with keys do.
  return {p, p.spec(), argv, input.substr(0, p.end - p.begin),
          p.routed && p.key_index < 0 ? CommandPolicy{Route::kKeys}
                                      : PolicyOf(p.spec(), context_->loop->config(), shares_state)};
}

Outcome ProxyClient::Reselect(uint32_t id) {
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  s_.st.db = id;
  queue_.ForgetIdentity();
  context_->connections->Park(s_, Park::kTurn);  // The command's slot has to be computed again.
  return Outcome::kAgain;
}

Outcome ProxyClient::Await(bool until_empty) {
  queue_.Await(until_empty);
  return Outcome::kAgain;
}

bool ProxyClient::LacksCurrentUsers() const {
  return context_->loop->config().cluster_shared_state && !context_->node->catalog()->MayForward();
}

std::optional<Outcome> ProxyClient::AwaitUsers() {
  // The node may have settled, or turned sharing off, since the caller has looked.
  CatalogService& catalog = *context_->node->catalog();
  const bool settling = catalog.IsSettling();
  if (!settling && !catalog.MayForward() && context_->node->config()->cluster_shared_state) return std::nullopt;
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  context_->connections->Park(s_, settling ? Park::kProgress : Park::kTurn);
  return Outcome::kAgain;
}

Outcome ProxyClient::Refuse(const Command& c, std::string_view error) {
  std::string_view prefix;
  if (transaction_ != nullptr && c.p.info->word == TransactionWord::kExec) {
    if (watching() && !queue_.empty()) return Await(/*until_empty=*/true);
    Discard();
    prefix = "EXECABORT Transaction discarded because of: ";
  } else if (transaction_ != nullptr) {
    transaction_->broken = true;
  } else if (c.p.info->word == TransactionWord::kWatch) {
    refused_watch_ = NextRefusedWatch();
  }
  Buffer reply;
  s_.Write(&reply, [&](ReplyWriter& writer) { writer.Error(std::string(prefix).append(error)); });
  ++c.p.info->stats.rejected_calls;
  --c.p.info->forwarded;
  queue_.Answer(reply.view(), c.p.info);
  return Outcome::kDone;
}

std::optional<Outcome> ProxyClient::Authorize(const Command& c) {
  AccessControl& acl = context_->loop->loops().acl();
  if (!acl.Refresh(&s_.st)) {
    s_.st.close_after_reply = true;
    return Outcome::kDone;
  }
  const bool queued = transaction_ != nullptr;
  const std::optional<std::string> error =
      acl.Authorize(*s_.st.account, c.spec, c.argv, queued ? transaction_->db : s_.st.db,
                    queued ? AclContext::kQueued : AclContext::kTopLevel, &s_);
  return error.has_value() ? std::optional(Refuse(c, *error)) : std::nullopt;
}

// ---- On this node

std::optional<Outcome> ProxyClient::RunLocally(const Command& c) {
  if (!queue_.empty() || (c.p.info->publishes && !queue_.MayPublishOn(0))) return Await(/*until_empty=*/true);
  if (c.policy.subject != Subject::kNone) return AskPeers(c);
  inquiry_.reset();  // proxy-count-all-receivers may have been turned off while a PUBLISH waited
  if (c.policy.route == Route::kConnection) {
    queue_.ForgetIdentity();
    if (std::string_view(c.spec.name) == "tracking") queue_.StartTracking();
    if (queue_.tracking() != nullptr) queue_.tracking()->BeforeConnectionCommand();
  }
  const bool resets = IsCommand(c.spec, "reset");
  if (resets) Discard();
  if (remotes_ != nullptr && (resets || c.policy.route == Route::kUnsubscribe)) {
    prunes_remotes_ = true;
    context_->agenda->Schedule(s_);
  }
  return std::nullopt;
}

std::optional<Outcome> ProxyClient::Subscribe(const Command& c) {
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  const SubscriptionKind kind = *c.p.info->subscribes;
  const Args names = c.argv.subspan(1);
  const auto needs_remotes = [&](auto name) {
    return RemoteSubscribers::AreNeeded(kind, name, context_->loop->config());
  };
  if ((remotes_ == nullptr || !remotes_->subscribing()) && std::ranges::none_of(names, needs_remotes))
    return std::nullopt;
  if (remotes_ == nullptr) remotes_ = std::make_unique<RemoteSubscribers>(context_, &s_);
  std::string error;
  if (!remotes_->Subscribe(kind, names, &error)) return Await(/*until_empty=*/true);
  if (error.empty()) {
    remotes_->OnSubscribed();
    if (prunes_remotes_) context_->agenda->Schedule(s_);
    return std::nullopt;
  }
  queue_.Answer(error);
  return Outcome::kDone;
}

void ProxyClient::ReviewPatterns() {
  if (s_.st.patterns == 0) return;
  if (remotes_ == nullptr) remotes_ = std::make_unique<RemoteSubscribers>(context_, &s_);
  remotes_->ReviewPatterns();
}

// ---- On other nodes

uint16_t ProxyClient::SlotOf(const Command& c) const {
  if (c.p.routed) return c.p.slot;
  if (c.policy.route == Route::kShardChannel) return storage::KeySlot(c.argv[1]);
  uint64_t cursor = 0;
  return c.policy.route == Route::kCursor && ParseUint64(c.argv[1], &cursor) ? cursor % storage::kSlots
                                                                             : storage::kNoSlot;
}

ProxyClient::Inspection ProxyClient::Inspect(const Command& c) const {
  if (!c.p.info->script) return {c.p.info->publishes && !c.p.info->publishes_to_shard};
  const std::string_view name = c.spec.name;
  if (!name.starts_with("eval")) return {HasEffect(c.spec) && context_->libraries->may_publish()};
  const bool by_digest = name.starts_with("evalsha");
  std::shared_ptr<Script> script =
      by_digest ? context_->scripts->Find(LowerAscii(c.argv[1])) : context_->scripts->Add(c.argv[1], /*stays=*/false);
  const bool publishes = HasEffect(c.spec) && (script == nullptr || script->may_publish);
  return {publishes, by_digest ? std::move(script) : nullptr};
}

bool ProxyClient::MayPublishIn(uint16_t slot) { return queue_.MayPublishOn(context_->peers->topology().owner[slot]); }

bool ProxyClient::ContinuesIn(uint16_t slot) const {
  return queue_.ContinuesOn(context_->peers->topology().owner[slot]);
}

Outcome ProxyClient::SendToSlot(const Command& c) {
  const bool blocks = MayBlock(c.spec, c.argv);
  const bool alone = blocks || (!c.p.routed && c.policy.route != Route::kShardChannel);
  if (alone && !queue_.empty()) return Await(/*until_empty=*/true);
  uint16_t slot = SlotOf(c);
  if (slot == storage::kNoSlot) slot = 0;
  if (!ContinuesIn(slot)) return MayBatch(c) ? BeginBatch(c) : Await(/*until_empty=*/true);
  Inspection inspection = Inspect(c);
  if (inspection.publishes && !MayPublishIn(slot)) return Await(/*until_empty=*/true);
  if (alone) {
    queue_.RunAlone();
    s_.st.blocked = blocks;
  }
  Buffer taken = c.text.size() >= RequestTexts::kLarge ? s_.TakeQuery(c.text) : Buffer();
  RequestPart& part = taken.empty() ? queue_.AddPart(c.text) : queue_.AddPart(std::move(taken));
  part.slot = slot;
  part.write = HasEffect(c.spec);
  part.publishes = inspection.publishes;
  part.runs_script = c.p.info->script;
  if (inspection.script != nullptr) part.scripts.push_back(std::move(inspection.script));
  queue_.Submit();
  if (!s_.query_taken) return Outcome::kDone;
  context_->connections->Park(s_, Park::kTurn);  // the rest of the input has moved
  return Outcome::kStop;
}

Outcome ProxyClient::SendSplit(const Command& c) {
  if (const std::string error = CheckSplit(c); !error.empty()) return Refuse(c, error);
  if (context_->peers->all_run_parts())
    return queue_.empty() || MayBatch(c) ? BeginBatch(c) : Await(/*until_empty=*/true);
  // Until all nodes have been upgraded, the command is atomic only for each slot.
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  auto plan = std::make_unique<ReplyPlan>();
  plan->write = HasEffect(c.spec);
  plan->commands.emplace_back().merge = c.policy.merge;
  const auto add = [&](uint16_t slot, Args words) {
    RequestPart& part = queue_.AddPart(words);
    part.slot = slot;
    part.write = plan->write;
    return part.index;
  };
  SplitBySlot(c.argv, *ShapeOf(c.spec, c.argv), add, &plan->commands.front());
  queue_.Submit(std::move(plan));
  return Outcome::kDone;
}

Outcome ProxyClient::SendToAll(const Command& c) {
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  const bus::Topology& topology = context_->peers->topology();
  const bool needs_keys = c.spec.scope == Scope::kAllShards;
  if (topology.slots_assigned == 0 || (needs_keys && topology.slots_assigned != bus::kSlots))
    return Refuse(c, "CLUSTERDOWN Not all hash slots are served: see CLUSTER DOCTOR on a node's ordinary port");
  const bool on_all_keys = needs_keys && (ChangesAllSlots(c.spec) || c.policy.merge != Merge::kFirst);
  if (on_all_keys && context_->peers->all_run_parts()) return BeginBatch(c);
  auto plan = std::make_unique<ReplyPlan>();
  plan->write = (c.spec.flags & kFlagWrite) != 0;
  plan->commands.emplace_back().merge = c.policy.merge;
  for (const bus::TopologyNode& node : topology.nodes) {
    const bool optional = node.slot_count == 0;
    if (optional && (c.policy.route != Route::kAllNodes || !(node.myself || node.reachable()))) continue;
    RequestPart& part = queue_.AddPart(c.text);
    part.kind = optional ? RequestPart::Kind::kOptional : RequestPart::Kind::kShard;
    part.target = optional ? node.id() : node.shard_id();
    part.write = plan->write;
  }
  queue_.RunAlone();
  queue_.Submit(std::move(plan));
  return Outcome::kDone;
}

Outcome ProxyClient::SendWait(const Command& c) {
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  const bus::Topology& topology = context_->peers->topology();
  WrittenShards& written = queue_.TakeStockOfWrites();
  if (!written.DropReplaced(topology)) return Refuse(c, kWritesMayBeLost);
  for (const WrittenShards::Entry& entry : written.entries()) {
    RequestPart& part = queue_.AddPart(c.text);
    part.kind = RequestPart::Kind::kWait;
    part.target = entry.node_id;
  }
  if (written.entries().empty()) queue_.AddPart(c.text).slot = 0;
  auto plan = std::make_unique<ReplyPlan>();
  plan->commands.emplace_back().merge = c.policy.merge;
  queue_.RunAlone([&written](std::string_view reply) {
    if (!reply.starts_with('-') && !reply.ends_with(":0\r\n")) written.Confirm();
  });
  s_.st.blocked = true;
  queue_.Submit(std::move(plan));
  return Outcome::kDone;
}

// ---- Relay

bool ProxyClient::movable() const {
  return queue_.empty() && spanning_ == nullptr && transaction_ == nullptr && !watching() &&
         refused_watch_ == RefusedWatch::kNone && inquiry_ == nullptr && remotes_ == nullptr &&
         queue_.tracking() == nullptr && !queue_.refuses_writes();
}

size_t ProxyClient::memory() const {
  return queue_.memory() + queued_memory() + (spanning_ != nullptr ? spanning_->memory() : 0) +
         (inquiry_ != nullptr ? inquiry_->memory() : 0) + (remotes_ != nullptr ? remotes_->memory() : 0) +
         (queue_.tracking() != nullptr ? queue_.tracking()->memory() : 0);
}

void ProxyClient::OnClose() {
  inquiry_.reset();
  if (spanning_ != nullptr) spanning_->Abandon();
  queue_.CloseChannels();
  if (remotes_ != nullptr) remotes_->Close();
}

bool ProxyClient::Unblock(bool with_error) {
  if (s_.st.blocked) queue_.Unblock(with_error);
  return s_.st.blocked;
}

void ProxyClient::Run() {
  if (s_.executing) return;
  if (prunes_remotes_ && !remotes_->subscribing()) {
    remotes_->Prune();
    prunes_remotes_ = false;
  }
  queue_.Run();
  if (spanning_ != nullptr) AdvanceSpanning();
}

}  // namespace skein::node
