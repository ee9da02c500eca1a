// REPLICAOF, SLAVEOF, FAILOVER, ROLE, LOGSYNC, which replicas say, and SYNC, PSYNC and REPLCONF, which tools say.
// Replies in Redis's words where it has the command.
#include "node/replication/replication.h"

#include "node/api/node.h"
#include "node/commands/families.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/replication_info.h"
#include "node/commands/server/server_figures.h"
#include "node/commands/server/unsharded_roles.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

void ReplicaOf(Call& call) {
  Unsharded(*call.config) ? UnshardedReplicaOf(call) : call.node->replication()->ReplicaOf(call);
}

void Failover(Call& call) {
  if (Sharded(*call.config)) return call.reply->Error("ERR FAILOVER not allowed in cluster mode.");
  FailoverRequest request;
  request.abort = call.argv.size() == 2 && IsWord(call.argv[1], "ABORT");
  for (Args words = call.argv.subspan(request.abort ? 2 : 1); !words.empty();) {
    if (IsWord(words[0], "TIMEOUT") && words.size() >= 2 && request.timeout_ms == 0) {
      if (!ParseInt64(words[1], &request.timeout_ms)) return call.reply->NotAnInteger();
      if (request.timeout_ms <= 0) return call.reply->Error("ERR FAILOVER timeout must be greater than 0");
      words = words.subspan(2);
    } else if (IsWord(words[0], "TO") && words.size() >= 3 && !request.target) {
      request.target = FailoverRequest::Target{std::string(words[1])};
      if (!ParseInt64(words[2], &request.target->port)) return call.reply->NotAnInteger();
      words = words.subspan(3);
    } else if (IsWord(words[0], "FORCE") && !request.force) {
      request.force = true;
      words = words.subspan(1);
    } else {
      return call.reply->SyntaxError();
    }
  }
  if (Unsharded(*call.config)) return UnshardedFailover(call, request);
  call.node->replication()->Failover(call, request);
}

void Logsync(Call& call) { call.node->replication()->BeginFlow(call); }

void Sync(Call& call) { call.node->replication()->BeginSync(call); }

void Replconf(Call& call) { call.node->replication()->Replconf(call); }

void RoleCommand(Call& call) {
  const bool proxied = call.session != nullptr && call.session->state().proxied;
  const Replication* const replication = proxied ? nullptr : call.node->replication();
  GatherFigures(call, [replication](ReplyWriter& reply, const Figures& figures) {
    const ReplicationInfo info = replication == nullptr ? ReplicationInfo() : replication->Info();
    const auto offset = static_cast<int64_t>(ReportedOffset(info, figures.offset()));
    if (info.upstream) {
      reply.Array(5);
      reply.Bulk("slave");
      reply.Bulk(info.upstream->host);
      reply.Integer(info.upstream->port);
      reply.Bulk(LinkState(info));
      return reply.Integer(offset);
    }
    reply.Array(3);
    reply.Bulk("master");
    reply.Integer(offset);
    reply.Array(info.replicas.size());
    for (const ReplicationInfo::Replica& r : info.replicas) {
      reply.Array(3);
      reply.Bulk(r.ip);
      reply.Bulk(std::to_string(r.port));
      reply.Bulk(std::to_string(r.received));
    }
  });
}

constexpr uint32_t kChange = kFlagAdmin | kFlagNoscript | kFlagStale | kFlagNoAsyncLoading;
constexpr uint32_t kSync = kFlagAdmin | kFlagNoscript | kFlagNoAsyncLoading | kFlagNoMulti;

constexpr CommandSpec kReplicationRows[] = {
    OnSession("changefeed", -3, kSync, 0, Sync),
    OnSession("failover", -1, kFlagAdmin | kFlagNoscript | kFlagStale, 0, Failover),
    OnSession("logsync", -2, kFlagAdmin | kFlagNoscript | kFlagLoading | kFlagStale | kFlagNoMulti, 0, Logsync),
    OnSession("psync", -3, kSync, 0, Sync),
    OnSession("replconf", -1, kFlagAdmin | kFlagNoscript | kFlagLoading | kFlagStale | kFlagAllowBusy, 0, Replconf),
    OnSession("replicaof", 3, kChange, 0, ReplicaOf),
    OnSession("role", 1, kFlagNoscript | kFlagLoading | kFlagStale | kFlagFast, kAclAdmin | kAclDangerous, RoleCommand),
    OnSession("slaveof", 3, kChange, 0, ReplicaOf),
    OnSession("sync", 1, kSync, 0, Sync),
};

}  // namespace

std::span<const CommandSpec> ReplicationCommands() { return kReplicationRows; }

}  // namespace skein::node
