// Which slots `skein-admin rebalance` moves where. Pure: owners and weights in, new owners out.
#ifndef SKEIN_OPS_ADMIN_REBALANCE_PLAN_H_
#define SKEIN_OPS_ADMIN_REBALANCE_PLAN_H_

#include <cstddef>
#include <vector>

#include "ops/admin/base/cluster_map.h"

namespace skein::admin {

// Both have an entry for each slot. Primaries are numbered from 0.
using Owners = std::vector<size_t>;
using Weights = std::vector<double>;

// The total weight of each primary.
std::vector<double> LoadsOf(const Owners& owners, const Weights& weights, size_t primaries);

// New owners such that the primaries that `keeps` marks, at least one, own all slots and carry equal weights. Nothing
// moves if no primary is to be emptied and none would change by more than `tolerance` of its share.
Owners PlanOwners(const Owners& owners, const Weights& measured, const std::vector<bool>& keeps, double tolerance);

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
