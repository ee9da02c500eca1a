// Where the thread of a FlowStreamer, SyncClient or FeedClient waits until the changes that it wants to send are
// committed. Loops report the commit points, which they get from their ExportGate.
#ifndef SKEIN_NODE_REPLICATION_SEND_COMMIT_WAIT_H_
#define SKEIN_NODE_REPLICATION_SEND_COMMIT_WAIT_H_

#include <atomic>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::node {

class CommitWait {
 public:
  // The commit point of each log is 0 at first.
  explicit CommitWait(size_t logs) : committed_(logs) {}

  // ---- Any thread
  void Report(size_t log, storage::Lsn committed);
  storage::Lsn committed(size_t log) const { return committed_[log].load(); }
  // `goals` has an LSN for each log.
  bool Reached(std::span<const storage::Lsn> goals) const;
  void Cancel();

  // Waits until the goals are reached. Calls `keep_waiting` after a millisecond, and then at growing intervals of up to
  // 32 ms. That function may ask the loops for reports and change the goals, and its error ends the wait.
  absl::Status Await(std::span<const storage::Lsn> goals, absl::FunctionRef<absl::Status()> keep_waiting);

 private:
  std::vector<std::atomic<storage::Lsn>> committed_;
  storage::Mutex mutex_;
  storage::CondVar changed_;
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_COMMIT_WAIT_H_
