#include "node/balance/copies.h"

#include <algorithm>
#include <string_view>

#include "absl/container/flat_hash_map.h"

namespace skein::node {

bool MayBeElected(const bus::Topology& cluster, const bus::TopologyNode& node) {
  const auto group = std::ranges::find(cluster.quorum.groups, node.shard_id(), &bus::ShardConfiguration::shard_id);
  return group == cluster.quorum.groups.end() || std::ranges::count(group->members, &node - cluster.nodes.data()) != 0;
}

std::vector<bool> FindWorkingReplicas(const bus::Topology& cluster) {
  // Calling MayBeElected for each node would take quadratic time.
  absl::flat_hash_map<std::string_view, const bus::ShardConfiguration*> groups;
  for (const bus::ShardConfiguration& group : cluster.quorum.groups) groups.try_emplace(group.shard_id, &group);
  std::vector<bool> works(cluster.nodes.size());
  for (size_t i = 0; i < works.size(); ++i) {
    const bus::TopologyNode& node = cluster.nodes[i];
    if (node.primary_index == bus::kNobody || !IsRunning(node) || node.loading || node.leaving) continue;
    const auto group = groups.find(node.shard_id());
    works[i] = group == groups.end() || std::ranges::count(group->second->members, i) != 0;
  }
  return works;
}

std::vector<uint32_t> CountWorkingReplicas(const bus::Topology& cluster) {
  const std::vector<bool> works = FindWorkingReplicas(cluster);
  std::vector<uint32_t> working(cluster.nodes.size(), 0);
  for (size_t i = 0; i < works.size(); ++i) {
    if (works[i]) ++working[cluster.nodes[i].primary_index];
  }
  return working;
}

}  // namespace skein::node
