// Retention: deletes the chains that --keep-hours does not need.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_PRUNER_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_PRUNER_H_

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "ops/admin/archive/follower.h"
#include "storage/base/thread.h"

namespace skein::admin {

// The wall clock without its recent steps forward. A step counts once it has lasted for `patience_ms`, because by then
// the history before it has expired on any clock.
class CautiousClock {
 public:
  explicit CautiousClock(int64_t patience_ms) : patience_ms_(patience_ms) {}

  // Takes readings of the wall clock and of a monotonic clock. The result is never after `wall`.
  UnixMillis Read(UnixMillis wall, int64_t monotonic_ms);

 private:
  const int64_t patience_ms_;
  int64_t window_end_ms_ = INT64_MIN;
  // The least differences between the two clocks, in this window of `patience_ms` and in the one before it.
  int64_t least_ = INT64_MAX, least_before_ = INT64_MAX;
};

// Used by one thread. A failure to delete is a warning.
class Pruner {
 public:
  // With `keep_ms` 0, it deletes nothing. `output` outlives this object.
  Pruner(std::unique_ptr<Store> archive, Fence fence, std::string cluster, int64_t keep_ms, Output* output);

  // Deletes expired chains synchronously, to free space before the follower writes anything. Also removes the deleted
  // chains from `chains`.
  void PruneFirst(std::vector<Chain>* chains);
  // Starts deleting expired chains when pruning is due. The deletion runs in the background, because a chain can have
  // tens of thousands of objects.
  void Step(Follower& follower);

 private:
  // Returns the retention cutoff. Chains that end before it may be deleted.
  UnixMillis Cutoff(const std::vector<Chain>& chains);
  // The cluster's folders that are not among these sorted names.
  std::vector<std::string> FoldersBesides(const std::vector<std::string>& chains);
  void QueueIncomplete(UnixMillis cutoff, const std::vector<std::string>& kept);
  void DeleteQueued();

  const std::unique_ptr<Store> archive_;
  const Fence fence_;
  const std::string cluster_;
  const int64_t keep_ms_;
  Output* const output_;
  CautiousClock clock_;
  Clock::time_point last_ = Clock::time_point::min();
  std::set<std::string> queued_;  // owned by job_ while that thread runs
  storage::Thread job_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_PRUNER_H_
