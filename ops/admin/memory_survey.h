// Reads how much memory the shards and slots of a cluster use, for the plans of `rebalance` and `drain`.
#ifndef SKEIN_OPS_ADMIN_MEMORY_SURVEY_H_
#define SKEIN_OPS_ADMIN_MEMORY_SURVEY_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/util/group_memory.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/slot_assignment.h"

namespace skein::admin {

// Replicas that do not answer are left out. The target checks them again during each migration.
absl::StatusOr<node::GroupMemory> ReadGroupMemory(Cluster& cluster, const Node& primary);

// These set the entries of the primary's slots. Aborted if the server refuses.
absl::Status ReadSlotStatistic(Cluster& cluster, const Node& primary, std::string_view metric, Weights* weights);
// Includes each slot's part of the hash tables.
absl::Status ReadSlotBytes(Cluster& cluster, const Node& primary, Weights* bytes);
// The slots that hold whole databases.
absl::StatusOr<Slots> ReadWholeSlots(Cluster& cluster);

std::string BytesText(double bytes);
// The error message for a plan whose keys do not fit, with possible remedies.
std::string NoRoomText(const Cluster& cluster, double bytes, double room, bool eviction_allowed);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_MEMORY_SURVEY_H_
