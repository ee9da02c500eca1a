#include "bus/restarts/restart_plan.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "bus/diagnosis/diagnosis_stops.h"
#include "bus/quorum/voters.h"

namespace skein::bus {
namespace restarts {
namespace {

using diagnosis::Cluster;
using diagnosis::Nodes;
using diagnosis::Where;

// The voters that shards in quorum mode will have once they have reacted to the present state of the nodes.
Nodes UpcomingVoters(const Cluster& cluster) {
  std::vector<quorum::EligibleNode> eligible;
  std::map<NodeId, NodeIndex> indexes;
  for (const NodeIndex index : cluster.Up(cluster.members())) {
    const TopologyNode& node = cluster[index];
    const std::optional<NodeId> id = NodeId::FromHex(node.id());
    if (!id.has_value() || node.leaving) continue;
    indexes[*id] = index;
    eligible.push_back({.id = *id,
                        .location = node.location(),
                        .connected = true,
                        .owner = node.slot_count != 0,
                        .witness = node.witness});
  }
  Nodes voters;
  if (eligible.size() < 3) return voters;  // each primary is then its own voter
  for (const NodeId& id : quorum::ChooseVoters({}, std::move(eligible))) {
    voters.push_back(indexes.at(id));
  }
  return voters;
}

// Counts how many more voters each electorate can lose and still have a majority.
class SpareVotes {
 public:
  SpareVotes(const Cluster& cluster, const std::vector<bool>& stopped) : electorates_(stopped.size()) {
    const auto add = [&](size_t size, const Nodes& voting) {
      const Nodes left = Where(voting, [&](NodeIndex node) { return !stopped[node] && !cluster.HasBadDisk(node); });
      for (const NodeIndex node : voting) electorates_[node].push_back(spare_.size());
      spare_.push_back(std::ssize(left) - static_cast<int64_t>(size / 2 + 1));
    };
    std::set<const Nodes*> counted;  // shards for which all primaries vote share one list
    for (const NodeIndex owner : cluster.owners()) {
      const Nodes& voters = cluster.Voters(owner);
      if (counted.insert(&voters).second) add(voters.size(), cluster.Voting(owner));
    }
    if (cluster.topology().quorum.groups.empty()) return;
    if (const Nodes upcoming = UpcomingVoters(cluster); !upcoming.empty()) add(upcoming.size(), upcoming);
  }

  bool AllHaveMajority() const {
    return std::ranges::all_of(spare_, [](int64_t votes) { return votes >= 0; });
  }

  // Removes the node's votes, unless an electorate needs them.
  bool TryRemove(NodeIndex node) {
    if (std::ranges::any_of(electorates_[node], [&](size_t electorate) { return spare_[electorate] <= 0; })) {
      return false;
    }
    for (const size_t electorate : electorates_[node]) --spare_[electorate];
    return true;
  }

 private:
  std::vector<int64_t> spare_;
  std::vector<std::vector<size_t>> electorates_;  // for each node, indexes of `spare_`
};

Nodes ChooseRound(const Cluster& cluster, const std::set<std::string_view>& pending, size_t limit) {
  const Nodes down = Where(cluster.members(), [&](NodeIndex node) {
    return cluster.account(node) == nullptr || !cluster.account(node)->not_ready().empty();
  });
  std::vector<bool> stopped(cluster.topology().nodes.size());
  for (const NodeIndex node : down) stopped[node] = true;
  const diagnosis::StopForecast forecast(cluster);
  SpareVotes votes(cluster, stopped);
  if (!diagnosis::PresentOutage(cluster).empty() || !votes.AllHaveMajority() ||
      !std::ranges::all_of(forecast.Without(down), &diagnosis::ShardForecast::serves)) {
    return {};
  }

  const auto is_pending = [&](NodeIndex node) { return pending.contains(cluster[node].id()); };
  const auto is_owner = [&](NodeIndex node) { return cluster[node].slot_count != 0; };
  Nodes candidates = Where(cluster.members(), [&](NodeIndex node) { return !stopped[node] && is_pending(node); });
  std::ranges::stable_sort(candidates, {}, is_owner);
  const size_t minority = (cluster.members().size() - 1) / 2;
  limit = std::min(limit, minority > down.size() ? minority - down.size() : 1);
  size_t owners_left = (cluster.owners().size() + 2) / 3;
  std::set<NodeIndex> taken_shards;  // by primary
  Nodes round;
  for (const NodeIndex node : candidates) {
    if (round.size() == limit || (is_owner(node) && owners_left == 0)) break;
    const bool follows = !cluster[node].primary && cluster[node].primary_index != kNobody;
    const NodeIndex primary = follows ? cluster[node].primary_index : node;
    if (taken_shards.contains(primary) || std::ranges::any_of(cluster.replicas(node), is_pending)) continue;
    stopped[node] = true;
    if ((is_owner(primary) && !forecast.HasEnoughCopies(primary, stopped)) || !votes.TryRemove(node)) {
      stopped[node] = false;
      continue;
    }
    taken_shards.insert(primary);
    owners_left -= is_owner(node);
    round.push_back(node);
  }
  return round;
}

}  // namespace
}  // namespace restarts

std::vector<std::string> PlanRestart(const Topology& topology, std::span<const proto::NodeStatus* const> accounts,
                                     std::span<const std::string> pending, size_t limit) {
  const diagnosis::Cluster cluster(topology, accounts);
  std::vector<std::string> ids;
  for (const NodeIndex node : restarts::ChooseRound(cluster, {pending.begin(), pending.end()}, limit)) {
    ids.push_back(cluster[node].id());
  }
  return ids;
}

}  // namespace skein::bus
