// Records which follower may write to an archive, and which cluster it follows. README.md explains the protocol.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_FENCE_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_FENCE_H_

#include <string>

#include "ops/admin/store/store.h"

namespace skein::admin {

// The methods take the archive, so that any thread can use a copy with its own Store.
class Fence {
 public:
  // `cluster` is the name in the archive. `cluster_id` is empty for a standalone server.
  Fence(const std::string& cluster, const std::string& cluster_id);

  static std::string FolderName(const std::string& cluster) { return "follower-" + cluster; }
  // The cluster ID that the last follower has recorded, or "".
  static absl::StatusOr<std::string> RecordedClusterId(Store& archive, const std::string& cluster);

  // Replaces any other follower. Call it before reading the chains.
  absl::Status Take(Store& archive) const;
  // Aborted if another follower has replaced this one.
  absl::Status Check(Store& archive) const;

 private:
  std::string folder_, text_;
};

absl::Status ReplacedByAnotherFollower(const Store& archive);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_FENCE_H_
