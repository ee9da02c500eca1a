// What `skein-admin restart` and the Helm chart ask the nodes before each round of a rolling restart.
#ifndef SKEIN_OPS_ADMIN_ROLLING_H_
#define SKEIN_OPS_ADMIN_ROLLING_H_

#include <cstdint>
#include <string>
#include <vector>

#include "ops/admin/base/connection.h"
#include "ops/admin/node_status.h"

namespace skein::admin {

inline constexpr int64_t kMaxBatchSize = 100000;

// Returns "" if these nodes form a cluster that serves all slots with all copies synchronized, and otherwise describes
// the problem. With `needs_replicas`, every primary that has slots must have a replica among the nodes. `names` has one
// entry for each node.
std::string FindUnhealthy(const std::vector<std::string>& names, const std::vector<NodeStatus>& nodes,
                          bool needs_replicas);

// Asks one node which of the `pending` IDs can restart together. A `limit` of 0 is no limit. The result is empty if
// none can.
absl::StatusOr<std::vector<std::string>> AskForBatch(Connection& connection, const std::vector<std::string>& pending,
                                                     int64_t limit);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ROLLING_H_
