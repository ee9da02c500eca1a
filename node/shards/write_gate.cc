#include "node/shards/write_gate.h"

#include "fmt/format.h"

namespace skein::node {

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
