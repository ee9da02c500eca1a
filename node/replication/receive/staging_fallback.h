// Records which resource a failed full synchronization lacked, so that ChooseStaging puts the next attempt's snapshots
// elsewhere if they do not fit on disk.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_STAGING_FALLBACK_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_STAGING_FALLBACK_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "node/config/config.h"
#include "node/replication/recovery/discard_policy.h"

namespace skein::node {

// Any thread.
class StagingFallback {
 public:
  Shortage shortage() const { return shortage_.load(); }
  // Call before each attempt. Forgets the shortage if the primary's run ID has changed.
  void OnOffer(std::string_view run_id);
  // Whether this attempt makes a second copy in memory that the operator has not asked for.
  bool WatchesMemory(Staging staging, const Config& config) const;
  // Returns the error of StagedLoad::Read with what happens next, or what the operator can do.
  absl::Status OnFailure(const absl::Status& error, Staging staging, const Config& config);
  // A kVerifyOnly attempt has succeeded. Returns the status with which to end it.
  absl::Status OnVerified();
  // The next synchronization tries the disk again.
  void Reset() { shortage_.store(Shortage::kNone); }

 private:
  std::atomic<Shortage> shortage_{Shortage::kNone};
  std::atomic<size_t> primary_{0};  // the hash of its run ID
};

// Ends a load before the process runs out of memory, which would lose the old keys too. One thread, not a loop.
class MemoryWatch {
 public:
  explicit MemoryWatch(bool enabled);

  // Before each read. ResourceExhausted if little memory is left.
  absl::Status Check();
  // How many of `size` bytes may be read before the next check.
  size_t Limit(size_t size) const;

 private:
  const size_t reserve_;  // 0: disabled
  int64_t next_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_STAGING_FALLBACK_H_
