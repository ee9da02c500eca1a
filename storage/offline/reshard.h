// Changes the number of shards of a data set that no node has open.
#ifndef SKEIN_STORAGE_OFFLINE_RESHARD_H_
#define SKEIN_STORAGE_OFFLINE_RESHARD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/offline/offline.h"

namespace skein::storage {

struct ReshardOptions {
  OfflinePlace place;
  uint32_t to = 0;  // 1 to 1024
  // The --dir of the new data set, an existing folder without one. Empty: in place, crash-safe; the old folder is kept
  // aside.
  std::string target_dir = {};
  OfflineProgress progress = nullptr;
  uint32_t databases = 0;  // of the new data set; 0: as many as before
  // May refuse the loaded data, which it must if a key is beyond `databases`.
  std::function<absl::Status(const std::vector<std::unique_ptr<Shard>>&)> check = nullptr;
};

struct ReshardReport {
  uint32_t from = 0;
  uint32_t to = 0;
  uint64_t keys = 0;
  uint64_t cut_bytes = 0;  // torn tails of the old logs, which are not in the new ones
  std::string kept;        // in place: where the old folder is now
};

// Loads all shards and writes others: each begins a new log with a base, at LSN 0 if their number changes. Killed at
// any point, the old data set is there or the new one; an interrupted change in place is finished, or undone, by
// whatever opens the folder next. FailedPrecondition if nothing would change, the number is out of range, or the target
// holds something.
absl::StatusOr<ReshardReport> Reshard(const ReshardOptions& options);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_OFFLINE_RESHARD_H_
