// How many slots move from which primary to which. Pure: all who see the same topology get the same plan.
#ifndef SKEIN_NODE_BALANCE_PLANNER_H_
#define SKEIN_NODE_BALANCE_PLANNER_H_

#include <cstdint>
#include <set>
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

// While AnyDrains, those slots go to the groups that have the fewest. Otherwise the groups that have the most give to
// the joining ones, until they are level. Nothing else ever moves.
//
// Once a part of a plan is done, the next plan is the rest of it, so sources need not agree on who moves when. The
// health of an owner does not count: a failover delays a move and does not redirect it.
//
// A drain avoids the primaries whose IDs are in `full`, even if that leaves no plan.
std::vector<PlannedMove> PlanMoves(const bus::Topology& cluster, const std::set<std::string>& full = {});

// The primaries that may get the slots of draining groups.
std::vector<bus::NodeIndex> DrainTargets(const bus::Topology& cluster);

// The `count` highest of the sorted `slots`, or all of them; sorted.
std::vector<bus::SlotRange> LastSlots(const std::vector<bus::SlotRange>& slots, uint32_t count);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_PLANNER_H_
