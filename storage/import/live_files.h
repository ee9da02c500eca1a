// Finds files that another server is still writing. Redis and Valkey take no locks. Any thread.
#ifndef SKEIN_STORAGE_IMPORT_LIVE_FILES_H_
#define SKEIN_STORAGE_IMPORT_LIVE_FILES_H_

#include "absl/status/status.h"
#include "storage/folder/options.h"

namespace skein::storage {

// Fails if a process has an AOF of Redis or Valkey in options.dir open for writing. That can be seen only on a local
// file system, and only by the file's owner or root.
absl::Status CheckNoLiveRedisLog(const DataSetOptions& options);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_LIVE_FILES_H_
