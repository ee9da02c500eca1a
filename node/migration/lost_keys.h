// Saves the keys of slots that another shard has taken without a migration. They may exist nowhere else.
#ifndef SKEIN_NODE_MIGRATION_LOST_KEYS_H_
#define SKEIN_NODE_MIGRATION_LOST_KEYS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/status/statusor.h"
#include "bus/state/slots.h"
#include "node/config/config.h"
#include "node/migration/worker.h"

namespace skein::node {

// Writes the keys of `slots` to a new lost-keys-*.rdb in the data directory, and names it in the log and the timeline.
// The file is durable when this returns OK. It has every key that existed from the start of the call to its end.
absl::Status WriteLostKeys(MigrationWorker& worker, const bus::SlotSet& slots);

// How many such files the data directory has. Lists the directory.
absl::StatusOr<size_t> CountLostKeysFiles(const Config& config);

// The last known number of such files, for callers that must not wait for the disk. Thread-safe.
class LostKeysFileCount {
 public:
  size_t value() const { return value_.load(std::memory_order_relaxed); }
  // Whether the directory should be listed again. After true, it returns false until End has been called.
  bool BeginIfDue();
  void End();
  // Lists the directory. An error leaves the value unchanged.
  void Update(const Config& config);

 private:
  static constexpr int64_t kListing = INT64_MAX, kLongAgo = INT32_MIN;

  std::atomic<size_t> value_{0};
  std::atomic<int64_t> ended_ms_{kLongAgo};  // when the last listing ended, by CLOCK_MONOTONIC
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_LOST_KEYS_H_
