// Queues records in a SpillFile while a replica synchronizes with a primary that has no AOF.
//
// The loop adds the records, a dedicated thread writes the file, and a FlowStreamer reads it. If disk writes fail or
// fall behind, the records stay in the backlog, within the backlog's limits.
#ifndef SKEIN_NODE_REPLICATION_SEND_FLOW_SPILL_H_
#define SKEIN_NODE_REPLICATION_SEND_FLOW_SPILL_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/replication/send/spill_file.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/log/backlog.h"

namespace skein::node {

class FlowSpill {
 public:
  // The file is created in `dir`. `name` starts the log messages. `thread` has been reserved.
  FlowSpill(std::string dir, std::string name, storage::Thread thread);
  // Cancels, and waits for the thread.
  ~FlowSpill();
  FlowSpill(const FlowSpill&) = delete;
  FlowSpill& operator=(const FlowSpill&) = delete;

  // Queues the cursor's bytes and advances it, if it can. Never waits for the disk. Call on the cursor's thread.
  void Take(storage::Backlog::Cursor* cursor);
  // Reads the oldest unread bytes. If there are none, `bytes` is empty, and the spill is exhausted and accepts no more
  // records. Returns Cancelled after Cancel. Only one thread may call it, and the call may wait for the disk.
  absl::Status Read(std::vector<char>* bytes);

  // ---- Any thread
  void Cancel();
  bool exhausted() const { return exhausted_.load(); }
  // The file's space has been freed, so the destructor does not wait.
  bool ended() const { return ended_.load(); }

 private:
  void Run();
  void ReadQueued(std::vector<char>* bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::string name_;
  SpillFile file_;
  std::atomic<bool> exhausted_{false}, ended_{false};

  storage::Mutex mutex_;  // also held to change exhausted_
  storage::CondVar changed_;
  uint64_t read_ ABSL_GUARDED_BY(mutex_) = 0, written_ ABSL_GUARDED_BY(mutex_) = 0;  // offsets in the file
  std::deque<std::vector<char>> queue_ ABSL_GUARDED_BY(mutex_);                      // follows what is in the file
  uint64_t queued_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool writing_ ABSL_GUARDED_BY(mutex_) = false;  // the front of the queue is being written
  bool refused_ ABSL_GUARDED_BY(mutex_) = false, cancelled_ ABSL_GUARDED_BY(mutex_) = false;

  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_FLOW_SPILL_H_
