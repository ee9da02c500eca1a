#include "node/balance/readiness.h"

#include <algorithm>
#include <vector>

#include "node/balance/copies.h"

namespace skein::node {
namespace {

// Stopping another voter could then cost a shard its majority for good. A shard that has no primary or no majority
// cannot replace a voter, and is not waited for.
bool PredecessorVotes(const bus::Topology& cluster) {
  const auto runs = [&](bus::NodeIndex node) { return node != bus::kNobody && IsRunning(cluster.nodes[node]); };
  const auto preceded = [&](bus::NodeIndex node) { return node != bus::kNobody && cluster.nodes[node].successor == 0; };
  const auto waits = [&](const auto& shard) {
    return runs(shard.primary) && std::ranges::any_of(shard.voters, preceded) &&
           2 * std::ranges::count_if(shard.voters, runs) > std::ssize(shard.voters);
  };
  return std::ranges::any_of(cluster.quorum.groups, waits) || std::ranges::any_of(cluster.electorates, waits);
}

std::string_view WhyReplicaWaits(const bus::Topology& cluster, const ReplicationState& state) {
  const bus::TopologyNode& me = cluster.me();
  if (!state.has_data || me.loading) return "the node does not have the data of its primary yet";
  if (!state.linked && me.primary_index != bus::kNobody) {
    // Without its primary, it is as current as it can be. After a restart, a missing link does not yet prove that.
    const bus::TopologyNode& primary = cluster.nodes[me.primary_index];
    if (state.was_linked ? IsRunning(primary) : !IsSuspected(primary))
      return "the node is not connected to its primary";
  }
  return state.never_in_sync || MayBeElected(cluster, me) ? "" : "the node is not an in-sync copy yet";
}

// It cannot tell which node it was started for, so it answers for every shard.
std::string_view WhySpareWaits(const bus::Topology& cluster, uint32_t replicas) {
  const std::vector<uint32_t> working = CountWorkingReplicas(cluster);
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const bus::TopologyNode& node = cluster.nodes[i];
    if (node.slot_count == 0) continue;
    if (!IsRunning(node)) return "the node is empty, and a primary is unreachable";
    if (node.stage != bus::GroupStage::kDraining && working[i] < replicas) {
      return "the node is empty, and a primary lacks a synchronized replica";
    }
  }
  return "";
}

}  // namespace

std::string_view WhyNotSynchronized(const bus::Topology& cluster, const ReplicationState& state) {
  const bus::TopologyNode& me = cluster.me();
  if (me.slot_count != 0) return "";
  std::string_view why;
  if (!me.primary) {
    why = WhyReplicaWaits(cluster, state);
  } else if (state.fills_up_to.has_value() && !me.leaving && !me.witness && !bus::IsJoining(me.stage)) {
    why = WhySpareWaits(cluster, *state.fills_up_to);
  }
  return why.empty() && PredecessorVotes(cluster) ? "the node that this one replaces is still a voter" : why;
}

}  // namespace skein::node
