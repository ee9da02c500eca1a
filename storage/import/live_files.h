// Finds files that another server is still writing. Redis and Valkey take no locks. Any thread.
#ifndef SKEIN_STORAGE_IMPORT_LIVE_FILES_H_
#define SKEIN_STORAGE_IMPORT_LIVE_FILES_H_

#include <string>

#include "absl/status/status.h"
#include "storage/base/file.h"

namespace skein::storage {

// Fails if a process has this file, or a file in this directory, open for writing. That can be seen only on a local
// file system, and only by the file's owner or root.
absl::Status CheckNotBeingWritten(FileSystem* fs, const std::string& path);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_LIVE_FILES_H_
