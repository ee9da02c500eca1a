// Clients of all loops, and the connections of replication among them: CLIENT LIST, INFO and KILL.
// Source: the Redis 7.2 documentation of CLIENT; error texts compared with redis-server 7.0.15.
#include "node/commands/connection/client_list.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/peer_answers.h"
#include "node/api/session.h"
#include "node/commands/connection/client_filter.h"
#include "node/commands/parse.h"
#include "node/replication/replication.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

std::string Flags(const ClientState& c, bool paused) {
  std::string flags;
  if (c.monitor) flags += 'O';
  if (c.subscribed()) flags += 'P';
  if (c.queued >= 0) flags += 'x';
  if (c.blocked || paused) flags += 'b';
  if (c.tracking.on()) flags += 't';
  if (c.tracking.broken) flags += 'R';
  if (c.tracking.mode == TrackingState::Mode::kBroadcast) flags += 'B';
  if (c.close_after_reply) flags += 'c';
  if (c.close_now) flags += 'A';
  if (c.unix_socket) flags += 'U';
  if (c.readonly) flags += 'r';
  if (c.no_evict) flags += 'e';
  if (c.no_touch) flags += 'T';
  if (flags.empty()) flags = "N";
  return flags;
}

// Client libraries split a line at its spaces, and the user that other nodes log in as has one in its name.
std::string WithoutSpaces(std::string_view name) {
  std::string word(name);
  std::replace(word.begin(), word.end(), ' ', '-');
  return word;
}

// Its line, without the end. Fields of features that do not exist here keep the value that says so.
std::string Line(const ListedClient& c) {
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} watch={} "
      "qbuf={} qbuf-free={} argv-mem=0 multi-mem={} rbs=0 rbp=0 obl={} oll=0 omem={} tot-mem={} events={} cmd={} "
      "user={} redir={} resp={} lib-name={} lib-ver={} tot-net-in={} tot-net-out={} tot-cmds={} capa={}",
      c.id, c.addr, c.laddr, c.fd, c.name, c.age, c.idle, c.flags, c.db, c.channels, c.patterns, c.shard_channels,
      c.queued, c.watched_keys, c.query_used, c.query_free, c.queued_memory, c.output, c.output, c.memory,
      c.output == 0 ? "r" : "rw", c.command.empty() ? "NULL" : c.command, WithoutSpaces(c.user), c.redirect, c.resp,
      c.lib_name, c.lib_ver, c.net_in, c.net_out, c.commands, c.capabilities);
}

int64_t SecondsSince(int64_t mono_ms, int64_t now_ms) { return std::max<int64_t>(0, now_ms - mono_ms) / 1000; }

ListedClient Listed(Session& session, int64_t now_ms) {
  const ClientState& c = session.state();
  return {.id = c.id,
          .type = c.subscribed() ? ClientType::kPubsub : ClientType::kNormal,
          .addr = c.addr,
          .laddr = c.laddr,
          .fd = c.fd,
          .name = c.name,
          .age = SecondsSince(c.created_ms, now_ms),
          .idle = SecondsSince(c.last_active_ms, now_ms),
          .flags = Flags(c, session.paused()),
          .capabilities = c.redirect ? "r" : "",
          .db = storage::DatabaseNumber(c.db),
          .channels = c.channels,
          .patterns = c.patterns,
          .shard_channels = c.shard_channels,
          .queued = c.queued,
          .watched_keys = session.watched_keys(),
          .queued_memory = session.queued_memory(),
          .query_used = session.query_buffer_used(),
          .query_free = session.query_buffer_free(),
          .output = session.output_bytes(),
          .memory = session.memory_usage(),
          .command = c.last_command,
          .user = c.account->name(),
          .redirect = c.tracking.reported_redirect(),
          .resp = c.resp,
          .lib_name = c.lib_name,
          .lib_ver = c.lib_ver,
          .net_in = c.net_in,
          .net_out = c.net_out,
          .commands = c.total_commands};
}

ListedClient Listed(const FlowClient& f, int64_t now_ms) {
  ListedClient c;
  c.id = f.id;
  c.type = f.to_replica ? ClientType::kReplica : ClientType::kPrimary;
  c.addr = f.addr;
  c.laddr = f.laddr;
  c.fd = f.fd;
  c.age = SecondsSince(f.created_ms, now_ms);
  c.idle = SecondsSince(f.last_io_ms, now_ms);
  c.flags = f.to_replica ? "S" : "M";
  c.output = c.memory = f.output;
  c.command = "logsync";
  c.user = f.account != nullptr ? std::string_view(f.account->name()) : "(superuser)";
  return c;
}

uint64_t LineId(std::string_view line) {
  uint64_t id = 0;
  std::from_chars(line.data() + 3, line.data() + line.size(), id);  // behind "id="
  return id;
}

// Calls `fn` for the clients of the loop that pass the filter. The session is null for a replication connection.
// `for_cluster` leaves out forwarded sessions, because their clients are found on their own nodes.
void ForEachMatch(const Node& node, Loop& loop, const ClientFilter& filter, bool for_cluster,
                  absl::FunctionRef<void(const ListedClient&, Session*)> fn) {
  loop.ForEachSession([&](Session& session) {
    if (for_cluster && session.state().forwarded) return;
    if (const ListedClient client = Listed(session, loop.now_mono_ms()); filter.Matches(client)) fn(client, &session);
  });
  if (node.replication() == nullptr) return;
  for (const FlowClient& flow : node.replication()->Flows(loop)) {
    if (const ListedClient client = Listed(flow, loop.now_mono_ms()); filter.Matches(client)) fn(client, nullptr);
  }
}

}  // namespace

std::string DescribeClient(Session& session) { return Line(Listed(session, ReadMonoMs())); }

void ClientList(Call& call) {
  const std::optional<ClientFilter> filter = ClientFilter::Parse(call, ClientFilter::Use::kList);
  if (!filter.has_value()) return;
  call.loop->GatherLoops(
      call,
      [filter = *filter, node = call.node, for_cluster = IsForProxyPort(call)](Loop& loop) {
        std::string lines;
        ForEachMatch(*node, loop, filter, for_cluster,
                     [&](const ListedClient& c, Session*) { lines.append(Line(c)).append("\n"); });
        return lines;
      },
      [peers = PeerAnswersOf(call)](ReplyWriter& reply, const std::vector<std::string>& parts) {
        if (RefuseIncomplete(peers.get(), &reply)) return;
        std::vector<std::string_view> lists(parts.begin(), parts.end()), lines;
        if (peers != nullptr) lists.emplace_back(peers->clients);
        for (std::string_view rest : lists) {
          while (!rest.empty()) {
            const size_t end = rest.find('\n');
            lines.push_back(rest.substr(0, end + 1));
            rest.remove_prefix(end + 1);
          }
        }
        std::sort(lines.begin(), lines.end(),
                  [](std::string_view a, std::string_view b) { return LineId(a) < LineId(b); });
        std::string text;
        for (std::string_view line : lines) text += line;
        reply.Verbatim("txt", text);
      });
}

void ClientInfo(Call& call) {
  call.reply->Verbatim("txt", Line(Listed(*call.session, call.loop->now_mono_ms())) + "\n");
}

void ClientKill(Call& call) {
  const bool old_form = call.argv.size() == 3;
  const std::optional<ClientFilter> filter =
      old_form ? ClientFilter::OfAddress(call.argv[2]) : ClientFilter::Parse(call, ClientFilter::Use::kKill);
  if (!filter.has_value()) return;
  call.loop->GatherLoopsWithHold(
      call,
      [filter = *filter, me = call.caller.client_id, node = call.node, for_cluster = IsForProxyPort(call)](
          Loop& loop, const Loop::ReplyHold& hold) {
        int64_t killed = 0;
        ForEachMatch(*node, loop, filter, for_cluster, [&](const ListedClient& c, Session* session) {
          ++killed;
          if (session == nullptr) return node->replication()->CloseFlow(loop, c.id);
          session->Close(/*after_replies=*/c.id == me);
          loop.AwaitOwners(c.id, hold);
        });
        return std::to_string(killed);
      },
      [old_form, peers = PeerAnswersOf(call)](ReplyWriter& reply, const std::vector<std::string>& parts) {
        if (RefuseIncomplete(peers.get(), &reply)) return;
        int64_t killed = peers != nullptr ? peers->count : 0;
        for (const std::string& part : parts) {
          int64_t n = 0;
          ParseInt64(part, &n);
          killed += n;
        }
        if (!old_form) return reply.Integer(killed);
        if (killed == 0) return reply.Error("ERR No such client");
        reply.Ok();
      });
}

}  // namespace skein::node
