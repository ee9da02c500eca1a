// What a flow's primary sends out of its files, or as a snapshot: a thread that waits for the disk, the shard and the
// socket, so that no loop does. The connection is lent to it as long as it runs.
#ifndef SKEIN_NODE_REPLICATION_SEND_FLOW_STREAMER_H_
#define SKEIN_NODE_REPLICATION_SEND_FLOW_STREAMER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/replication/send/commit_wait.h"
#include "node/replication/send/flow_spill.h"
#include "node/replication/wire/flow_channel.h"
#include "storage/base/thread.h"
#include "storage/base/types.h"
#include "storage/follow/flows.h"

namespace skein::node {

class FlowStreamer {
 public:
  struct Job {
    uint32_t shard = 0;
    // Records from `from` up to `to`, where one ends and which the log has reached; else a snapshot.
    bool records = false;
    storage::Lsn from = 0, to = 0;
    FlowSpill* spill = nullptr;  // if set, the records are all that it has or gets; it outlives the streamer
    std::string head;            // is sent first
    int64_t timeout_ms = 60'000;
    // Of a snapshot: where it waits for a slow replica, and what the log calls that replica.
    std::string dir, name;
    // Where the snapshot has begun (the shard's thread). Not called once the streamer is gone.
    std::function<void(storage::Lsn)> on_begin;
    // From the thread, as the last thing it does but for ending: up to where the replica has been told everything. An
    // error: nothing more can be sent, except NotFound: the files do not reach back, and nothing has been sent.
    std::function<void(absl::StatusOr<storage::Lsn>)> done;
  };

  // `thread` has been reserved.
  FlowStreamer(FlowChannel* channel, storage::Flows* flows, Job job, storage::Thread thread);
  // Cancels, and waits for the thread, which ends with the read that it is in.
  ~FlowStreamer();
  FlowStreamer(const FlowStreamer&) = delete;
  FlowStreamer& operator=(const FlowStreamer&) = delete;
  // The thread ends soon, and says so by `done`. Any thread.
  void Cancel();
  // Goes on with records from the files up to `to`, unless it has just ended. Not with a spill. Any thread.
  void Extend(storage::Lsn to) { to_.store(to); }
  bool extended() const { return to_.load() != job_.to; }
  // Records beyond `lsn` wait, as does the end of a snapshot that contains them. It is 0 at first. The loop's thread.
  void SetLimit(storage::Lsn lsn) { commit_.Report(0, lsn); }

 private:
  void Run();
  absl::Status AwaitLimit(storage::Lsn lsn);
  // Opens records_ at `from`, unless it is open.
  absl::Status OpenFiles(storage::Lsn from);
  absl::StatusOr<storage::Lsn> SendRecords();
  absl::StatusOr<storage::Lsn> SendFromFiles();
  absl::StatusOr<storage::Lsn> SendFromSpill();
  absl::StatusOr<storage::Lsn> SendSnapshot();
  absl::Status Write(std::string_view bytes) { return channel_->WriteAll(bytes, job_.timeout_ms, cancelled_); }
  absl::Status WriteHead();
  absl::Status WriteSnapshot(storage::SnapshotStream& stream, const std::atomic<storage::Lsn>& begun);
  absl::Status WriteRecords(storage::Lsn lsn, std::string_view bytes);

  FlowChannel* const channel_;
  storage::Flows* const flows_;
  const Job job_;
  std::atomic<storage::Lsn> to_;
  std::atomic<bool> cancelled_{false};
  CommitWait commit_{1};  // the loop reports unasked, because it joins this thread
  std::mutex mutex_;
  // Changed by the thread, with the mutex.
  storage::SnapshotStream* stream_ = nullptr;  // while it is read
  std::unique_ptr<storage::LogCursor> records_;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_FLOW_STREAMER_H_
