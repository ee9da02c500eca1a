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

}  // namespace

const bus::TopologyNode* FindLaggingReplica(const bus::Topology& topology, std::vector<AckBoard::View> flows,
                                            const ReplicaGoal& goal) {
  std::vector<const bus::TopologyNode*> lagging;
  for (const bus::TopologyNode& node : topology.nodes) {
    if (node.primary || node.primary_index != 0) continue;
    const bool reachable = !node.pfail && !node.fail;
    if (reachable || (goal.unreachable_too && !node.no_failover)) lagging.push_back(&node);
  }
  std::erase_if(flows, [&](const AckBoard::View& flow) { return !HasReached(flow, goal); });
  // Each flow accounts for one replica.
  const auto match = [&](const auto& same) {
    std::erase_if(lagging, [&](const bus::TopologyNode* node) {
      const auto flow = std::ranges::find_if(flows, [&](const AckBoard::View& view) { return same(*node, view); });
      if (flow == flows.end()) return false;
      flows.erase(flow);
      return true;
    });
  };
  using Node = bus::TopologyNode;
  match([](const Node& node, const AckBoard::View& flow) { return flow.id == node.id(); });
  // Older releases do not send their node ID, and their address may be translated.
  match([](const Node& node, const AckBoard::View& flow) {
    return flow.anonymous && flow.ip == node.ip() && flow.port == node.client_port(/*tls=*/false);
  });
  match([](const Node&, const AckBoard::View& flow) { return flow.anonymous; });
  return lagging.empty() ? nullptr : lagging.front();
}

const bus::TopologyNode* FindReplicaNotInSync(const bus::Topology& topology) {
  const auto& groups = topology.quorum.groups;
  const auto own = std::ranges::find(groups, topology.me().shard_id(), &bus::ShardConfiguration::shard_id);
  for (size_t i = 0; own != groups.end() && i < topology.nodes.size(); ++i) {
    const bus::TopologyNode& node = topology.nodes[i];
    if (!node.primary && node.primary_index == 0 && std::ranges::count(own->members, i) == 0) return &node;
  }
  return nullptr;
}

}  // namespace skein::node
