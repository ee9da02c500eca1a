// Moves slots by atomic migration, and waits for the result.
#ifndef SKEIN_OPS_ADMIN_SLOT_MOVER_H_
#define SKEIN_OPS_ADMIN_SLOT_MOVER_H_

#include <set>
#include <string>

#include "ops/admin/base/cluster.h"

namespace skein::admin {

// Whether any primary has a migration that has not ended.
absl::StatusOr<bool> MigrationsRunning(Cluster& cluster);
absl::Status AwaitMigrations(Cluster& cluster, double timeout_seconds);

// One attempt to bring slots of one source to whichever node of `shard`, a set of IDs, is now its primary. Slots that
// are already there are skipped. Refreshes the cluster's map.
absl::Status MoveSlots(Cluster& cluster, const Slots& slots, const std::set<std::string>& shard,
                       double timeout_seconds);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_SLOT_MOVER_H_
