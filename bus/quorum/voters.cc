#include "bus/quorum/voters.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>

namespace skein::bus::quorum {
namespace {

constexpr size_t kFewestVoters = 3;  // that tolerate a failure

// The domain that has more than half of `nodes` (Boyer and Moore's majority vote).
std::optional<std::string_view> MajorityDomain(std::span<const EligibleNode> nodes, const DomainLevel& level) {
  const auto domain = [&](const EligibleNode& node) { return node.location.*level.domain; };
  std::string_view leading;
  size_t lead = 0;
  for (const EligibleNode& node : nodes) {
    if (lead == 0) leading = domain(node);
    lead = domain(node) == leading ? lead + 1 : lead - 1;
  }
  if (2 * std::ranges::count(nodes, leading, domain) <= std::ssize(nodes)) return std::nullopt;
  return leading;
}

// Whether `voters` lose their majority with one zone, and with one host.
std::pair<bool, bool> Weakness(std::span<const EligibleNode> voters) {
  return {MajorityDomain(voters, kZoneLevel).has_value(), MajorityDomain(voters, kHostLevel).has_value()};
}

// The best `count` of `nodes`, in an order of which every prefix is spread as evenly as possible. A suspected node is
// chosen last, or before a zone or host would get more than `domain_limit` voters.
std::vector<EligibleNode> Spread(const std::vector<EligibleNode>& nodes, size_t count, size_t domain_limit = SIZE_MAX) {
  // Of two domains, one has the majority. It should be the one that asynchronous elections depend on as well.
  std::vector<EligibleNode> owners = nodes;
  std::erase_if(owners, [](const EligibleNode& node) { return !node.owner; });
  const std::optional<std::string_view> main_zone = MajorityDomain(owners, kZoneLevel);
  const std::optional<std::string_view> main_host = MajorityDomain(owners, kHostLevel);

  struct Option {
    const EligibleNode* node;
    bool in_main_zone, on_main_host;
    Neighbors voters = {};
  };
  std::vector<Option> options;
  options.reserve(nodes.size());
  for (const EligibleNode& node : nodes) {
    options.push_back({&node, node.location.zone == main_zone, node.location.host == main_host});
  }
  // Owners get the majority if they can, because the default mode also survives the loss of all replicas.
  size_t owners_missing = (count + 1) / 2;
  std::vector<EligibleNode> chosen;
  const auto cost = [&](const Option& o) {
    const bool gives_host_majority = 2 * (o.voters.host + 1) > chosen.size() + 1;
    return std::tuple(o.voters.zone >= domain_limit, o.voters.host >= domain_limit, o.node->suspected,
                      gives_host_majority, o.voters.zone, !o.in_main_zone, o.voters.host, !o.on_main_host,
                      !o.node->witness, !o.node->owner && owners_missing != 0, o.node->id);
  };
  while (chosen.size() < count) {
    const auto best = std::ranges::min_element(options, {}, cost);
    const EligibleNode& voter = chosen.emplace_back(*best->node);
    options.erase(best);
    owners_missing -= voter.owner && owners_missing != 0;
    for (Option& option : options) option.voters.Count(option.node->location, voter.location);
  }
  return chosen;
}

// The length of the longest odd prefix that survives the loss of any zone and any host, as far as one does. It
// exceeds `enough` only if that survives more.
size_t BestVoterCount(std::span<const EligibleNode> spread, size_t enough) {
  size_t best = kFewestVoters;
  for (size_t count = best + 2; count <= spread.size(); count += 2) {
    const std::pair<bool, bool> longer = Weakness(spread.first(count)), shorter = Weakness(spread.first(best));
    if (longer < shorter || (longer == shorter && count <= enough)) best = count;
  }
  return best;
}

// A suspected node may only be paused, so it keeps its vote if `chosen` would otherwise depend on one zone or host. Of
// the sets that avoid this, the one with the most running voters beyond a majority is returned.
std::vector<EligibleNode> KeepSpread(std::vector<EligibleNode> chosen, const std::vector<EligibleNode>& nodes) {
  if (std::ranges::none_of(nodes, &EligibleNode::suspected)) return chosen;
  const std::pair<bool, bool> without_suspects = Weakness(chosen);
  if (!without_suspects.first && !without_suspects.second) return chosen;
  const auto spare = [](const std::vector<EligibleNode>& voters) {
    return std::ranges::count(voters, false, &EligibleNode::suspected) - (std::ssize(voters) / 2 + 1);
  };
  for (size_t count = kFewestVoters; count <= std::min(kMaxVoters, nodes.size()); count += 2) {
    std::vector<EligibleNode> other = Spread(nodes, count, count / 2);
    if (spare(other) < 0 || Weakness(other) >= without_suspects) continue;
    if (std::pair(Weakness(other), -spare(other)) < std::pair(Weakness(chosen), -spare(chosen)))
      chosen = std::move(other);
  }
  return chosen;
}

}  // namespace

std::vector<NodeId> ChooseVoters(const Configuration& configuration, std::vector<EligibleNode> nodes) {
  // The owners are a majority of this many voters. Suspected owners count, so that a failover does not change the
  // number. Fewer than three owners could not replace one of themselves, so they need all other nodes.
  const size_t owners = static_cast<size_t>(std::ranges::count(nodes, true, &EligibleNode::owner));
  const size_t enough = owners >= kFewestVoters ? 2 * owners - 1 : kMaxVoters;
  std::erase_if(nodes, [&](const EligibleNode& node) {
    return (!node.connected || node.suspected) && !configuration.HasVoter(node.id);
  });
  if (nodes.size() < kFewestVoters) {
    std::erase_if(nodes, [](const EligibleNode& node) { return !node.connected || node.suspected; });
    const bool primary = nodes.empty() || std::ranges::count(nodes, configuration.primary, &EligibleNode::id) != 0;
    return {primary ? configuration.primary : Spread(nodes, 1).front().id};
  }
  const size_t running = static_cast<size_t>(std::ranges::count(nodes, false, &EligibleNode::suspected));
  std::vector<EligibleNode> chosen = Spread(nodes, std::clamp(running, kFewestVoters, kMaxVoters));
  const size_t count = BestVoterCount(chosen, enough);
  if (count < configuration.voters.size()) {
    // Nodes that fail together are not suspected at the same moment, and must not end up as the majority.
    for (EligibleNode& node : nodes) node.suspected |= !node.connected;
    chosen = Spread(nodes, count);
  }
  chosen.resize(count);
  chosen = KeepSpread(std::move(chosen), nodes);
  std::vector<NodeId> voters(chosen.size());
  std::ranges::transform(chosen, voters.begin(), &EligibleNode::id);
  std::ranges::sort(voters);
  return voters;
}

}  // namespace skein::bus::quorum
