#include "node/balance/drain.h"

#include <algorithm>
#include <vector>

#include "node/balance/copies.h"

namespace skein::node {
namespace {

const bus::TopologyNode& PrimaryOrSelf(const bus::Topology& cluster, const bus::TopologyNode& node) {
  return node.primary_index == bus::kNobody ? node : cluster.nodes[node.primary_index];
}

bool IsInDrainingGroup(const bus::Topology& cluster, const bus::TopologyNode& node) {
  return PrimaryOrSelf(cluster, node).stage == bus::GroupStage::kDraining;
}

// Whether `voters` has this node or, since a drained group is removed as a whole, another node of that group.
bool HasOwnVoter(const bus::Topology& cluster, const std::vector<bus::NodeIndex>& voters) {
  const bool whole_group = IsInDrainingGroup(cluster, cluster.me());
  return std::ranges::any_of(voters, [&](bus::NodeIndex voter) {
    return voter == 0 || (whole_group && voter != bus::kNobody &&
                          &PrimaryOrSelf(cluster, cluster.nodes[voter]) == &OwnPrimary(cluster));
  });
}

bool VotesForAnyShard(const bus::Topology& cluster) {
  return std::ranges::any_of(cluster.quorum.groups, [&](const bus::ShardConfiguration& group) {
    // An empty shard that has been switched off never changes its voters, and needs none.
    const bool abandoned = group.primary != bus::kNobody && cluster.nodes[group.primary].slot_count == 0 &&
                           IsSuspected(cluster.nodes[group.primary]);
    return !abandoned && HasOwnVoter(cluster, group.voters);
  });
}

// One or two owners name their voters. That change needs a majority of the former owners.
bool LastOwnersHaveNoVoters(const bus::Topology& cluster) {
  const auto owners = std::ranges::count_if(cluster.nodes, [](const auto& node) { return node.slot_count != 0; });
  return owners <= 2 && std::ssize(cluster.electorates) < owners && cluster.quorum.groups.empty();
}

// Whether `node` is a working replica of this replica's primary, and stays.
bool StaysInGroup(const bus::Topology& cluster, const bus::TopologyNode& node) {
  return node.primary_index == cluster.me().primary_index && !node.leaving && !node.fail && !node.pfail &&
         !node.loading && MayBeElected(cluster, node);
}

std::string_view GroupWaitsFor(const bus::Topology& cluster, uint32_t replicas) {
  const bus::TopologyNode& primary = OwnPrimary(cluster);
  if (primary.slot_count == 0) {
    // A replaced primary loses its slots before it follows its successor.
    const auto succeeds = [&](const auto& node) {
      return node.slot_count != 0 && node.shard_id() == primary.shard_id();
    };
    return std::ranges::any_of(cluster.nodes, succeeds) ? "the failover to end" : "";
  }
  if (primary.stage == bus::GroupStage::kDraining) return kSlotsToMove;
  if (primary.leaving || primary.fail || primary.pfail) return "a replica that stays to take over";
  const auto staying = std::count_if(cluster.nodes.begin(), cluster.nodes.end(),
                                     [&](const bus::TopologyNode& node) { return StaysInGroup(cluster, node); });
  return staying < replicas ? "another replica to take its place" : "";
}

}  // namespace

const bus::TopologyNode& OwnPrimary(const bus::Topology& cluster) { return PrimaryOrSelf(cluster, cluster.me()); }

bool IsMarkedForDrain(const bus::Topology& cluster) {
  return cluster.me().leaving || IsInDrainingGroup(cluster, cluster.me());
}

bool IsNeededForLease(const bus::Topology& cluster) {
  if (IsInDrainingGroup(cluster, cluster.me()) && LastOwnersHaveNoVoters(cluster)) return true;
  const auto stays = [&](bus::NodeIndex index) {
    if (index == bus::kNobody) return false;
    const bus::TopologyNode& node = cluster.nodes[index];
    // A shard that still has slots is not drained, nor is a primary that has yet to fail over.
    const bool departs = node.leaving
                             ? node.slot_count == 0
                             : IsInDrainingGroup(cluster, node) && PrimaryOrSelf(cluster, node).slot_count == 0;
    return !departs && !IsSuspected(node) && !HasOwnVoter(cluster, {index});
  };
  return std::ranges::any_of(cluster.electorates, [&](const bus::NamedElectorate& electorate) {
    return HasOwnVoter(cluster, electorate.voters) &&
           2 * std::ranges::count_if(electorate.voters, stays) <= std::ssize(electorate.voters);
  });
}

std::string_view DrainWaitsFor(const bus::Topology& cluster, uint32_t replicas) {
  const std::string_view group = GroupWaitsFor(cluster, replicas);
  return group.empty() && (VotesForAnyShard(cluster) || IsNeededForLease(cluster)) ? kAnotherVoter : group;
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
