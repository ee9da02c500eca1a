// The records that all shards have appended since their snapshots, on their way to one client of SYNC.
#ifndef SKEIN_NODE_SYNC_CHANGE_FEED_H_
#define SKEIN_NODE_SYNC_CHANGE_FEED_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "node/replication/loop_replication.h"
#include "storage/log/backlog.h"
#include "storage/shard/shard.h"

namespace skein::node {

// Loops push, and the client's thread takes.
class ChangeFeed {
 public:
  // Adds whole records. Past the limit the feed ends instead.
  void Push(std::string records, const OutputLimit& limit);
  // Whole records, or nothing after `wait`. Aborted, with the reason, once the feed has ended.
  absl::StatusOr<std::string> Take(std::chrono::milliseconds wait);
  // The first reason counts.
  void End(std::string_view why);

  const std::atomic<bool>& ended() const { return ended_; }
  uint64_t bytes() const { return bytes_.load(); }

 private:
  bool Passes(const OutputLimit& limit);

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::string> pieces_;
  std::atomic<uint64_t> bytes_{0};
  int64_t over_soft_since_ms_ = 0;
  std::atomic<bool> ended_{false};
  std::string why_;
};

// Reads one shard's log from now on, for a feed. The shard's loop.
class ChangeTap final : public BacklogReader {
 public:
  // With the shard's lock.
  ChangeTap(storage::Shard* shard, std::shared_ptr<ChangeFeed> feed, uint64_t backlog_bytes);
  bool Pump(const OutputLimit& limit) override;

 private:
  const storage::Shard* const shard_;
  storage::Log* const log_;
  const std::shared_ptr<ChangeFeed> feed_;
  std::unique_ptr<storage::Backlog::Cursor> cursor_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_CHANGE_FEED_H_
