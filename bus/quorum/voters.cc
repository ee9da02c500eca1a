#include "bus/quorum/voters.h"

#include <algorithm>
#include <tuple>

namespace skein::bus::quorum {

std::vector<NodeId> ChooseVoters(const Configuration& configuration, std::vector<EligibleNode> nodes) {
  std::erase_if(nodes, [&](const EligibleNode& node) {
    return !configuration.HasVoter(node.id) && (!node.connected || node.suspected);
  });
  if (nodes.empty()) return {configuration.primary};
  const size_t running = static_cast<size_t>(std::ranges::count(nodes, false, &EligibleNode::suspected));
  const size_t count = running >= kMaxVoters ? kMaxVoters : nodes.size() >= 3 ? 3 : 1;
  // Nodes that fail together are not suspected at the same moment, and must not end up as the majority.
  const bool shrinks = count < configuration.voters.size();
  std::vector<NodeId> voters;
  std::vector<std::string_view> zones;  // of `voters`
  const auto cost = [&](const EligibleNode& node) {
    const bool member = std::ranges::count(configuration.members, node.id, &Member::node) != 0;
    // The hash spreads the work of many groups over the cluster.
    return std::tuple(count == 1 && node.id != configuration.primary, node.suspected, shrinks && !node.connected,
                      std::ranges::count(zones, node.zone), !configuration.HasVoter(node.id), !member,
                      Mix(node.id.Hash() ^ configuration.group.Hash()));
  };
  while (voters.size() < count) {
    const auto best = std::ranges::min_element(nodes, {}, cost);
    voters.push_back(best->id);
    zones.push_back(best->zone);
    nodes.erase(best);
  }
  std::ranges::sort(voters);
  return voters;
}

}  // namespace skein::bus::quorum
