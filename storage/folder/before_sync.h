// Keeps the data files that a full synchronization is about to replace (storage/FORMAT.md).
#ifndef SKEIN_STORAGE_FOLDER_BEFORE_SYNC_H_
#define SKEIN_STORAGE_FOLDER_BEFORE_SYNC_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/folder/options.h"

namespace skein::storage {

inline constexpr std::string_view kBeforeSyncName = "before-sync";

// Makes `<dir>/before-sync` a data directory with hard links to the current AOF and RDB files, replacing the previous
// one. Returns its path, or an empty string, with nothing changed, if there are no such files. The data set may be
// open, and is not modified. Waits for the disk; one call at a time.
absl::StatusOr<std::string> KeepFilesBeforeSync(const DataSetOptions& options);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_BEFORE_SYNC_H_
