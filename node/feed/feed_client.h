// One client of CHANGEFEED, served by a thread of its own.
#ifndef SKEIN_NODE_FEED_FEED_CLIENT_H_
#define SKEIN_NODE_FEED_FEED_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "node/feed/feed_access.h"
#include "node/feed/feed_request.h"
#include "node/feed/log_tap.h"
#include "node/replication/send/snapshot_writer.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/follow/snapshot_stream.h"

namespace skein::node {

class FeedClient {
 public:
  // `thread` has been reserved.
  FeedClient(ReplicationHost* node, NewFlow connection, FeedRequest request, FeedAccess access, storage::Thread thread);
  // Joins the thread. Until finished(), that thread may wait for the event loops, so they must be running.
  ~FeedClient() { thread_.Join(); }
  FeedClient(const FeedClient&) = delete;
  FeedClient& operator=(const FeedClient&) = delete;

  // ---- Any thread
  void End();
  bool finished() const { return finished_.load(); }
  FlowClient Describe() const;

 private:
  // A pending checkpoint. It is sent once all logs are committed up to where they ended at `time`.
  struct Round {
    storage::UnixMillis time;
    uint64_t requests;
  };

  void Run();
  absl::Status Serve();
  absl::Status OpenTaps();
  absl::Status SendSnapshots();
  absl::Status SendSnapshot(uint32_t shard);
  // Begins a round unless one is open, and sends it if it is committed.
  absl::Status Poll();
  absl::Status SendRecords(uint32_t shard);
  absl::Status Send(const std::vector<std::string_view>& words);
  // Returns early if the client asks for a checkpoint.
  absl::Status AwaitInput(int milliseconds);
  // Ends the feed and returns false if the unsent log takes too much memory or disk space.
  bool WithinLimit();

  ReplicationHost* const node_;
  NewFlow connection_;
  const FlowClient described_;
  const FeedRequest request_;
  FeedAccess access_;
  std::vector<std::unique_ptr<LogTap>> taps_;
  std::optional<Round> round_;
  uint64_t requests_ = 0;
  std::optional<SnapshotWriter> snapshot_writer_;  // while snapshots are sent
  std::string message_;
  const char* exceeded_ = nullptr;  // the limit that has ended the feed
  bool inside_message_ = false;

  storage::Mutex mutex_;
  storage::SnapshotStream* stream_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::atomic<int64_t> sent_ms_;
  std::atomic<uint64_t> pinned_bytes_{0};
  std::atomic<bool> ended_{false}, finished_{false};
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FEED_FEED_CLIENT_H_
