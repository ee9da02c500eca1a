// The output queue of one SYNC client: commands for the changes of all storage shards since their snapshots.
#ifndef SKEIN_NODE_TO_REDIS_SYNC_QUEUE_H_
#define SKEIN_NODE_TO_REDIS_SYNC_QUEUE_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "node/pubsub/followers.h"
#include "node/to_redis/change_text.h"
#include "storage/base/mutex.h"
#include "storage/modules/registry.h"

namespace skein::node {

// Loops push, and the client's thread takes.
class SyncQueue final : public Follower {
 public:
  explicit SyncQueue(const OutputLimit& limit) { set_limit(limit); }
  void set_limit(const OutputLimit& limit);

  // Adds a record with ChangeText::MoveTo. Past the limit the queue ends instead.
  void Push(ChangeText& record);
  // Adds the command that publishes the message.
  LoopSet Add(const ListedMessage& message, uint64_t number, uint64_t lsn) override;
  // Call before pushing a record that needs the module for this key.
  void NoteModule(storage::ModuleId module, std::string_view key);
  // Returns the modules that have been noted for the first time since the last call, each with its key.
  std::map<storage::ModuleId, std::string> TakeNewModules();
  // Ends the queue if a record of this size would pass the hard limit.
  void CheckRoom(uint64_t bytes);
  // For bytes that are sent between records without being queued.
  void CountBypass(size_t bytes) { pushed_ += bytes; }
  // Waits for records, and returns how many calls of Take get exactly those that have been pushed so far.
  size_t Seal(std::chrono::milliseconds wait);
  // Returns complete records, or an empty string. Once the queue has ended, returns the reason.
  absl::StatusOr<std::string> Take();
  // Ends the queue. `why` must be an error; only the first is kept.
  void End(absl::Status why);

  const std::atomic<bool>& ended() const { return ended_; }
  // Bytes currently queued, and bytes pushed in total.
  uint64_t bytes() const { return bytes_.load(); }
  uint64_t pushed() const { return pushed_.load(); }
  // The highest database that any record has used.
  uint32_t highest_db() const { return highest_db_.load(); }

 private:
  // Lets `write` append about `size` bytes to a piece, with the mutex held.
  void Append(size_t size, absl::FunctionRef<void(std::string*)> write);
  // The piece to which `size` more bytes are to be appended.
  std::string& PieceFor(size_t size) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Count(size_t added);
  bool PassesSoftLimit() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  storage::Mutex mutex_;
  storage::CondVar changed_;
  std::deque<std::string> pieces_ ABSL_GUARDED_BY(mutex_);
  bool sealed_ ABSL_GUARDED_BY(mutex_) = false;  // the last piece must not grow
  int64_t selected_db_ ABSL_GUARDED_BY(mutex_) = -1;
  std::map<storage::ModuleId, std::string> new_modules_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint32_t> noted_modules_{0};  // a bit for each
  OutputLimit limit_ ABSL_GUARDED_BY(mutex_);
  int64_t over_soft_since_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status why_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> bytes_{0}, pushed_{0}, max_bytes_{0};
  std::atomic<uint32_t> highest_db_{0};
  std::atomic<bool> ended_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_SYNC_QUEUE_H_
