#include "node/balance/planner.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace skein::node {
namespace {

using bus::GroupStage;
using bus::TopologyNode;

// No level is higher, even with the extra weight of whole databases.
constexpr int64_t kHighestLevel = int64_t{2} * bus::kSlots;

// A source or a target. The level of a target is its number of slots, and that of a source the negative of it: so a
// move raises both.
struct Party {
  bus::NodeIndex node;
  int64_t level;
  int64_t moves = 0;
};
using Parties = std::vector<Party>;

// In the order of their groups' ids, which outlive a failover.
template <typename Predicate>
Parties Choose(const bus::Topology& cluster, std::span<const int64_t> extra, int64_t sign, Predicate takes_part) {
  Parties parties;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const TopologyNode& node = cluster.nodes[i];
    const bool gone = node.slot_count == 0 && (node.fail || node.leaving || node.witness || node.handshake);
    if (node.primary && !gone && takes_part(node)) {
      parties.push_back({static_cast<bus::NodeIndex>(i), sign * (node.slot_count + (extra.empty() ? 0 : extra[i]))});
    }
  }
  std::sort(parties.begin(), parties.end(), [&](const Party& a, const Party& b) {
    const TopologyNode &x = cluster.nodes[a.node], &y = cluster.nodes[b.node];
    return std::tie(x.shard_id(), x.id()) < std::tie(y.shard_id(), y.id());
  });
  return parties;
}

int64_t RoomBelow(const Parties& parties, int64_t level) {
  int64_t room = 0;
  for (const Party& party : parties) room += std::max<int64_t>(0, level - party.level);
  return room;
}

// The highest level that `fits`; all below it do.
template <typename Predicate>
int64_t Highest(Predicate fits) {
  int64_t low = -kHighestLevel, high = kHighestLevel;
  while (low < high) {
    const int64_t middle = low + (high - low + 1) / 2;
    if (fits(middle)) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  return low;
}

// Water-filling: each of `amount` moves goes to the lowest party, of equal ones to the first.
void Share(int64_t amount, Parties* parties) {
  const int64_t level = Highest([&](int64_t at) { return RoomBelow(*parties, at) <= amount; });
  int64_t rest = amount - RoomBelow(*parties, level);
  for (Party& party : *parties) {
    if (party.level <= level) party.moves = level - party.level + (rest-- > 0 ? 1 : 0);
  }
}

// The north-west corner rule of the transportation problem.
std::vector<PlannedMove> Match(Parties sources, Parties targets, int64_t amount) {
  Share(amount, &sources);
  Share(amount, &targets);
  std::vector<PlannedMove> plan;
  auto from = sources.begin(), to = targets.begin();
  while (from != sources.end() && to != targets.end()) {
    const int64_t slots = std::min(from->moves, to->moves);
    if (slots != 0) plan.push_back({from->node, to->node, static_cast<uint32_t>(slots)});
    from->moves -= slots;
    to->moves -= slots;
    if (from->moves == 0) ++from;
    if (to->moves == 0) ++to;
  }
  return plan;
}

bool Draining(const TopologyNode& node) { return node.stage == GroupStage::kDraining; }

Parties ChooseDrainTargets(const bus::Topology& cluster, std::span<const int64_t> extra) {
  Parties targets = Choose(cluster, extra, 1, [](const TopologyNode& node) {
    return !Draining(node) && (node.slot_count != 0 || node.stage == GroupStage::kFilling);
  });
  // An empty primary may be meant to become a replica, so it is the last resort.
  if (targets.empty()) targets = Choose(cluster, extra, 1, [](const TopologyNode& node) { return !Draining(node); });
  return targets;
}

std::vector<PlannedMove> PlanDrain(const bus::Topology& cluster, const std::set<std::string>& full,
                                   std::span<const int64_t> extra) {
  Parties sources = Choose(cluster, extra, -1, Draining), targets = ChooseDrainTargets(cluster, extra);
  std::erase_if(targets, [&](const Party& target) { return full.contains(cluster.nodes[target.node].id()); });
  const int64_t amount = RoomBelow(sources, 0);
  return Match(std::move(sources), std::move(targets), amount);
}

Parties ChooseFillTargets(const bus::Topology& cluster, std::span<const int64_t> extra) {
  return Choose(cluster, extra, 1, [](const TopologyNode& node) { return bus::IsJoining(node.stage); });
}

std::vector<PlannedMove> PlanFill(const bus::Topology& cluster, std::span<const int64_t> extra) {
  Parties targets = ChooseFillTargets(cluster, extra);
  if (targets.empty()) return {};
  Parties sources = Choose(cluster, extra, -1, [](const TopologyNode& node) { return !bus::IsJoining(node.stage); });
  const int64_t level = Highest([&](int64_t at) { return RoomBelow(targets, at) <= RoomBelow(sources, -at); });
  const int64_t amount = std::max(RoomBelow(targets, level), RoomBelow(sources, -level - 1));
  return Match(std::move(sources), std::move(targets), amount);
}

}  // namespace

bool AnyDrains(const bus::Topology& cluster) {
  return std::any_of(cluster.nodes.begin(), cluster.nodes.end(),
                     [](const TopologyNode& node) { return Draining(node) && node.slot_count != 0; });
}

std::vector<PlannedMove> PlanMoves(const bus::Topology& cluster, const std::set<std::string>& full,
                                   std::span<const int64_t> extra) {
  return AnyDrains(cluster) ? PlanDrain(cluster, full, extra) : PlanFill(cluster, extra);
}

std::vector<bus::NodeIndex> DrainTargets(const bus::Topology& cluster) {
  std::vector<bus::NodeIndex> targets;
  for (const Party& target : ChooseDrainTargets(cluster, {})) targets.push_back(target.node);
  return targets;
}

std::vector<bus::NodeIndex> FillTargets(const bus::Topology& cluster) {
  std::vector<bus::NodeIndex> targets;
  for (const Party& target : ChooseFillTargets(cluster, {})) targets.push_back(target.node);
  return targets;
}

std::vector<bus::SlotRange> LastSlots(const std::vector<bus::SlotRange>& slots, uint32_t count) {
  std::vector<bus::SlotRange> last;
  for (auto range = slots.rbegin(); range != slots.rend() && count != 0; ++range) {
    const uint32_t taken = std::min<uint32_t>(count, range->last - range->first + 1);
    last.push_back({static_cast<uint16_t>(range->last + 1 - taken), range->last});
    count -= taken;
  }
  std::reverse(last.begin(), last.end());
  return last;
}

}  // namespace skein::node
