// Plans how many slots move from which primary to which. Nodes with the same topology compute the same plan.
#ifndef SKEIN_NODE_BALANCE_PLANNER_H_
#define SKEIN_NODE_BALANCE_PLANNER_H_

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

struct PlannedMove {
  bus::NodeIndex from, to;
  uint32_t slots;
  friend bool operator==(const PlannedMove&, const PlannedMove&) = default;
};

// Whether a draining group still owns slots.
bool AnyDrains(const bus::Topology& cluster);

// While AnyDrains, the slots of draining shards go to the shards that have the fewest. Otherwise slots move from the
// shards that have the most to the joining ones, until the counts are equal. No other slots move.
//
// Planning again after some of the moves yields the remaining ones, so sources need no coordination. The plan ignores
// the health of primaries: a failover delays a move but does not redirect it.
//
// A drain avoids the primaries whose IDs are in `full`, even if that leaves no plan.
// `extra` is empty, or has a number for each node that is added to its count of slots.
std::vector<PlannedMove> PlanMoves(const bus::Topology& cluster, const std::set<std::string>& full = {},
                                   std::span<const int64_t> extra = {});

// The primaries that may get the slots of draining groups.
std::vector<bus::NodeIndex> DrainTargets(const bus::Topology& cluster);
// The primaries of the joining groups.
std::vector<bus::NodeIndex> FillTargets(const bus::Topology& cluster);

// Returns the `count` highest of the sorted `slots`, or all slots if there are fewer. The result is sorted.
std::vector<bus::SlotRange> LastSlots(const std::vector<bus::SlotRange>& slots, uint32_t count);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_PLANNER_H_
