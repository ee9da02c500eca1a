#include "node/balance/copies.h"

#include <algorithm>

namespace skein::node {

bool MayBeElected(const bus::Topology& cluster, const bus::TopologyNode& node) {
  const auto group = std::ranges::find(cluster.quorum.groups, node.shard_id(), &bus::ShardConfiguration::shard_id);
  return group == cluster.quorum.groups.end() || std::ranges::count(group->members, &node - cluster.nodes.data()) != 0;
}

bool IsWorkingReplica(const bus::Topology& cluster, const bus::TopologyNode& node) {
  return node.primary_index != bus::kNobody && IsRunning(node) && !node.loading && !node.leaving &&
         MayBeElected(cluster, node);
}

std::vector<uint32_t> CountWorkingReplicas(const bus::Topology& cluster) {
  std::vector<uint32_t> working(cluster.nodes.size(), 0);
  for (const bus::TopologyNode& node : cluster.nodes) {
    if (IsWorkingReplica(cluster, node)) ++working[node.primary_index];
  }
  return working;
}

}  // namespace skein::node
