#include "node/migration/replica_check.h"

#include <algorithm>

namespace skein::node {
namespace {

bool HasReached(const AckBoard::View& flow, const ReplicaGoal& goal) {
  if (flow.shards.size() != goal.ends.size()) return false;
  for (size_t i = 0; i < goal.ends.size(); ++i) {
    const AckBoard::View::Shard& shard = flow.shards[i];
    if (shard.stage != AckBoard::Stage::kOnline || shard.received < goal.ends[i]) return false;
    if (goal.durable && shard.durable != 0 && shard.durable < goal.ends[i]) return false;
  }
  return true;
}

// Every replica of a shard that is not governed counts as a member.
bool IsInSyncMember(const bus::Topology& topology, const bus::TopologyNode& node) {
  const auto& groups = topology.quorum.groups;
  const auto own = std::ranges::find(groups, topology.me().shard_id(), &bus::ShardConfiguration::shard_id);
  return own == groups.end() || std::ranges::count(own->members, &node - topology.nodes.data()) != 0;
}

}  // namespace

const bus::TopologyNode* FindLaggingReplica(const bus::Topology& topology, std::vector<AckBoard::View> flows,
                                            const ReplicaGoal& goal) {
  std::erase_if(flows, [&](const AckBoard::View& flow) { return !HasReached(flow, goal); });
  for (const bus::TopologyNode& node : topology.nodes) {
    if (node.primary || node.primary_index != 0) continue;
    const bool awaited = goal.only_in_sync ? IsInSyncMember(topology, node)
                                           : (!node.pfail && !node.fail) || (goal.unreachable_too && !node.no_failover);
    if (awaited && std::ranges::count(flows, node.id(), &AckBoard::View::id) == 0) return &node;
  }
  return nullptr;
}

const bus::TopologyNode* FindReplicaNotInSync(const bus::Topology& topology, bool skips_unpromoted) {
  for (const bus::TopologyNode& node : topology.nodes) {
    if (node.no_failover && skips_unpromoted) continue;
    if (!node.primary && node.primary_index == 0 && !IsInSyncMember(topology, node)) return &node;
  }
  return nullptr;
}

}  // namespace skein::node
