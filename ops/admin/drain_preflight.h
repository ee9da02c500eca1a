// The checks before `skein-admin drain`: the node's own forecast (node/util/drain_forecast.h) with a margin, and a
// search for single slots that are too large.
#ifndef SKEIN_OPS_ADMIN_DRAIN_PREFLIGHT_H_
#define SKEIN_OPS_ADMIN_DRAIN_PREFLIGHT_H_

#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"
#include "ops/admin/slot_assignment.h"

namespace skein::admin {

// A drain moves each source's slots from the highest down, to any target with enough memory. Returns a slot that may
// not fit on any target when its turn comes. `sources` has the slots of each source.
// The slots of `whole` databases move before the others, the largest first.
std::optional<int> FindSlotAtRisk(const std::vector<Slots>& sources, const Weights& bytes,
                                  const std::vector<double>& rooms, const Slots& whole = {});

// FailedPrecondition if a drain of `primary` may never finish. Prints a notice if it will evict keys. `drain_status` is
// the reply to CLUSTER DRAIN STATUS.
absl::Status PreflightDrain(Cluster& cluster, const Node& primary, std::string_view drain_status, Output& output);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DRAIN_PREFLIGHT_H_
