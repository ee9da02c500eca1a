#include "node/balance/drain.h"

#include <algorithm>

#include "node/balance/copies.h"

namespace skein::node {
namespace {

bool VotesForAnyShard(const bus::Topology& cluster) {
  return std::ranges::any_of(cluster.quorum.groups,
                             [](const auto& group) { return std::ranges::count(group.voters, 0); });
}

// Whether `node` is a working replica of this replica's primary, and stays.
bool StaysInGroup(const bus::Topology& cluster, const bus::TopologyNode& node) {
  return node.primary_index == cluster.me().primary_index && !node.leaving && !node.fail && !node.pfail &&
         !node.loading && MayBeElected(cluster, node);
}

std::string_view GroupWaitsFor(const bus::Topology& cluster, uint32_t replicas) {
  const bus::TopologyNode& primary = OwnPrimary(cluster);
  if (primary.slot_count == 0) return "";
  if (primary.stage == bus::GroupStage::kDraining) return "slots to move";
  if (primary.leaving || primary.fail || primary.pfail) return "a replica that stays to take over";
  const auto staying = std::count_if(cluster.nodes.begin(), cluster.nodes.end(),
                                     [&](const bus::TopologyNode& node) { return StaysInGroup(cluster, node); });
  return staying < replicas ? "another replica to take its place" : "";
}

}  // namespace

const bus::TopologyNode& OwnPrimary(const bus::Topology& cluster) {
  const bus::NodeIndex primary = cluster.me().primary_index;
  return cluster.nodes[primary == bus::kNobody ? 0 : primary];
}

std::string_view DrainWaitsFor(const bus::Topology& cluster, uint32_t replicas) {
  const std::string_view group = GroupWaitsFor(cluster, replicas);
  return group.empty() && cluster.me().leaving && VotesForAnyShard(cluster) ? "another node to vote in its place"
                                                                            : group;
}

bool ShallSucceed(const bus::Topology& cluster) {
  const bus::TopologyNode& primary = OwnPrimary(cluster);
  if (cluster.me().primary || !primary.leaving || primary.slot_count == 0) return false;
  if (primary.stage == bus::GroupStage::kDraining) return false;  // soon there is nothing to take over
  const auto able = [&](const bus::TopologyNode& node) { return StaysInGroup(cluster, node) && !node.no_failover; };
  return able(cluster.me()) && std::none_of(cluster.nodes.begin(), cluster.nodes.end(), [&](const auto& node) {
           return able(node) && node.id() < cluster.me().id();
         });
}

}  // namespace skein::node
