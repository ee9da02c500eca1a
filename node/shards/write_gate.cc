#include "node/shards/write_gate.h"

#include "fmt/format.h"
#include "node/api/refusals.h"

namespace skein::node {

RefusalKind WriteGate::CheckGuard(const CommandSpec& spec, Target target, ReplyWriter* reply) const {
  const auto refuse = [reply](RefusalKind type, const char* error) {
    reply->Error(error);
    return type;
  };
  const bool write = (spec.flags & kFlagWrite) != 0;
  const bool uses_data = target != Target::kNoShard || spec.scope == Scope::kAllShards;
  if (guard.catching_up && (write || uses_data) && (spec.flags & kFlagLoading) == 0) {
    if (routing->unsharded())
      return refuse(RefusalKind::kNotPrimary, "MASTERDOWN This node is recovering recent writes from its replicas");
    // What Redis says at this moment, and what cluster clients retry on.
    return refuse(RefusalKind::kReroute,
                  "CLUSTERDOWN The cluster is down: this node is recovering recent writes from its replicas");
  }
  if (write && standby.read_only()) return refuse(RefusalKind::kNotPrimary, kIsStandby);
  if (write && guard.few_replicas) return refuse(RefusalKind::kOther, "NOREPLICAS Not enough good replicas to write.");
  if (write && guard.replica) return refuse(RefusalKind::kNotPrimary, kReadOnly);
  // ROLE still says master, so a client would take an outdated value for the current one.
  if (uses_data && routing->unsharded() && !routing->is_primary() && !guard.replica && (spec.flags & kFlagStale) == 0) {
    return refuse(RefusalKind::kNotPrimary, "MASTERDOWN This node has been replaced as the primary");
  }
  if (guard.stale && (spec.flags & kFlagStale) == 0) {
    return refuse(RefusalKind::kNotPrimary,
                  "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
  }
  if (guard.reshaping && uses_data) return refuse(RefusalKind::kOther, kReshaping);
  // Commands that touch no data and may run on stale data are served while loading, so that an operator can intervene.
  // So are administrative ones, which report by themselves why they cannot run. PING is not: it asks for readiness.
  const bool of_session = target == Target::kNoShard && spec.scope == Scope::kSession;
  const uint32_t served = of_session ? kFlagLoading | kFlagStale | kFlagAdmin : kFlagLoading;
  const bool loading = target == Target::kNoShard ? guard.loading : target == Target::kLoadingShard;
  return !loading || (spec.flags & served) != 0 ? RefusalKind::kNone : refuse(RefusalKind::kOther, kLoading);
}

bool WriteGate::AwaitsCopy(const storage::Shard& shard, uint16_t slot) const {
  if (!standby.read_only() || standby.yielding || slot == storage::kNoSlot) return false;
  const storage::SlotPosition position = shard.standby_positions().at(routing->unsharded() ? 0 : slot);
  return position.generation != standby.generation || position.partial;
}

bool WriteGate::Redirects(uint32_t flags, const Caller& caller, const Config& config, ReplyWriter* reply) const {
  if (!caller.redirect || !guard.replica || Sharded(config)) return false;
  if ((flags & (caller.readonly ? kFlagWrite : kFlagWrite | kFlagReadonly)) == 0) return false;
  if (routing->unsharded()) {
    const bus::Topology& topology = *routing->topology();
    if (topology.owner[0] == bus::kNobody || topology.Owns(0)) return false;
    const bus::TopologyNode& primary = topology.nodes[topology.owner[0]];
    reply->Error(fmt::format("REDIRECT {}:{}", PreferredEndpoint(primary, config, caller.ipv6),
                             primary.announced_port(caller.tls)));
    return true;
  }
  if (config.replicaof.empty()) return false;
  reply->Error(fmt::format("REDIRECT {}:{}", config.replicaof[0], config.replicaof[1]));
  return true;
}

RefusalKind WriteGate::CheckRouting(uint16_t slot, const CommandSpec& spec, const Caller& caller, const Config& config,
                                    ReplyWriter* reply) const {
  if ((routing->Plain(slot) || routing->Moving(slot)) && routing->ServesDatabase(caller.db)) return RefusalKind::kNone;
  const Verdict verdict = routing->Decide(slot, spec, caller, /*multiple_keys=*/false,
                                          config.cluster_allow_reads_when_down, [] { return Routing::Presence(); });
  return verdict == Verdict::kServe ? RefusalKind::kNone : Refuse(verdict, slot, caller, config, reply);
}

RefusalKind WriteGate::Refuse(Verdict verdict, uint16_t slot, const Caller& caller, const Config& config,
                              ReplyWriter* reply) const {
  routing->WriteRedirect(verdict, slot, config, caller, reply);
  if (routing->unsharded()) return routing->topology()->me().witness ? RefusalKind::kOther : RefusalKind::kNotPrimary;
  if (verdict == Verdict::kClosedDatabase && !IsDatabaseChanging(routing->topology(), caller.db))
    return RefusalKind::kOther;
  if (verdict == Verdict::kCrossSlot) return RefusalKind::kOther;
  return verdict == Verdict::kAsk ? RefusalKind::kAsk : RefusalKind::kReroute;
}

bool WriteGate::ServesChannels(uint16_t slot, const Caller& caller, const Config& config, ReplyWriter* reply) const {
  if (!Sharded(config)) return true;
  const SlotState state = routing->state(slot);
  Verdict verdict = Verdict::kMoved;
  if (state == SlotState::kNobody) {
    verdict = Verdict::kUnbound;
  } else if (starting || (!routing->topology()->ok && !config.cluster_allow_pubsubshard_when_down)) {
    verdict = Verdict::kDown;
  } else if (state == SlotState::kOwned || state == SlotState::kMigrating || state == SlotState::kGiven ||
             state == SlotState::kReplica || (state == SlotState::kImporting && caller.asking)) {
    return true;
  }
  routing->WriteRedirect(verdict, slot, config, caller, reply);
  return false;
}

}  // namespace skein::node
