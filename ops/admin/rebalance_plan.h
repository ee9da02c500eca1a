// Which slots `skein-admin rebalance` moves where. Pure: owners and measurements in, new owners out.
#ifndef SKEIN_OPS_ADMIN_REBALANCE_PLAN_H_
#define SKEIN_OPS_ADMIN_REBALANCE_PLAN_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/slot_assignment.h"

namespace skein::admin {

struct PlannedOwners {
  Owners owners;
  std::vector<bool> short_of_memory;  // by primary: it would have got more if it had room
};

// New owners such that the primaries that keep slots, at least one, own them all. A slot moves only
//  - to empty a primary;
//  - to lower the peak, which is the highest load for a primary's capacity, and only if that changes some primary by
//    more than `tolerance` of its share;
//  - to a primary that has less than half its share of the slots, without raising the peak.
// The bounds are those of SlotAssignment. Nothing if the slots of the primaries to be emptied do not fit.
std::optional<PlannedOwners> PlanOwners(const PlanInput& input, double tolerance);

struct SlotBatch {
  size_t source;
  size_t target;
  Slots slots;
};

// The difference in batches of at most `size` slots. Like plans, they proceed from the highest slot down, so that an
// interrupted run leaves no gaps.
std::vector<SlotBatch> BatchesOf(const Owners& before, const Owners& after, size_t size);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_REBALANCE_PLAN_H_
