// A replica's data set gives way to one of its primary's number of shards and databases, while the node goes on:
// clients stay connected, the bus and what was configured stay as they are.
//
// On a thread of its own: what is under way with the old data set ends, its log is closed, a new one is made whose
// shards wait for their first synchronization, and in a moment in which all loops stand still they take its shards
// instead of the old ones. On disk the old data set stays until the new one is whole (storage/folder/log_set.h,
// OpenInherited).
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_SHAPE_CHANGE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_SHAPE_CHANGE_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "storage/base/thread.h"
#include "storage/data_set.h"

namespace skein::node {

class FileKeeper;
class ReplicationHost;

class ShapeChange {
 public:
  // Reports that the change has been made, or why nothing has changed. It may be called on any thread.
  using Done = std::function<void(const absl::Status&)>;

  ShapeChange(ReplicationHost* node, FileKeeper* files) : node_(node), files_(files) {}
  ~ShapeChange() { Stop(); }
  ShapeChange(const ShapeChange&) = delete;
  ShapeChange& operator=(const ShapeChange&) = delete;

  // Loop 0, one at a time. No loop has a flow any more, and their guards say `reshaping`.
  void Begin(DataShape shape, Done done);
  // Waits for the one that is under way; none begins any more. The loops run. Not on a loop's thread.
  void Stop();

 private:
  absl::Status Change(DataShape shape);
  absl::StatusOr<std::unique_ptr<storage::DataSet>> Open(DataShape shape, std::shared_ptr<storage::FileLock> lock,
                                                         bool append_only);
  // False: Stop has been called.
  bool Pause(int64_t ms);

  ReplicationHost* const node_;
  FileKeeper* const files_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopping_ = false;
  storage::Thread thread_;
  std::shared_ptr<std::atomic<bool>> live_;  // the thread's: whether the loops have the shards of what was opened last
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_SHAPE_CHANGE_H_
