// The file `placed-snapshot` of a cluster node says that its AOF was made from an RDB file that somebody had put into
// the directory (storage/FORMAT.md). It applies only until the logs change, however often the node restarts before
// that. Any thread that holds the lock of the directory.
#ifndef SKEIN_STORAGE_FOLDER_PLACED_SNAPSHOT_H_
#define SKEIN_STORAGE_FOLDER_PLACED_SNAPSHOT_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/types.h"
#include "storage/folder/options.h"

namespace skein::storage {

struct PlacedSnapshot {
  struct Log {
    uint64_t epoch = 0;  // the highest in its history
    Lsn end = 0;
  };
  Lsn sum_of_ends = 0;  // of the logs that are made from the file
  // By storage shard, the logs that the file replaces, if it was put there after they had been closed.
  std::vector<Log> replaced = {};
};

// Durably writes the file, or removes it. Call it before the RDB file is imported.
absl::Status NotePlacedSnapshot(const DataSetOptions& options, const std::optional<PlacedSnapshot>& placed);
// Returns nothing if the file is missing or damaged.
std::optional<PlacedSnapshot> FindPlacedSnapshot(const DataSetOptions& options);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_PLACED_SNAPSHOT_H_
