// The users and settings of cluster-shared-state, for `backup` and `restore`.
#ifndef SKEIN_OPS_ADMIN_DATA_SHARED_STATE_H_
#define SKEIN_OPS_ADMIN_DATA_SHARED_STATE_H_

#include "absl/status/statusor.h"
#include "ops/admin/data/manifest.h"
#include "ops/admin/data/primaries.h"

namespace skein::admin {

// For both, a temporary failure is Unavailable, and a cluster that shares no state FailedPrecondition.
absl::StatusOr<SharedState> ReadSharedState(Primaries& cluster);
// Replaces all users and shared settings. With `dry_run`, only checks them.
absl::Status WriteSharedState(Primaries& cluster, const SharedState& state, bool dry_run);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_SHARED_STATE_H_
