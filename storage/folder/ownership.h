// Gives each file one owner in a directory that several servers share. Any thread.
#ifndef SKEIN_STORAGE_FOLDER_OWNERSHIP_H_
#define SKEIN_STORAGE_FOLDER_OWNERSHIP_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "storage/base/file.h"
#include "storage/base/mutex.h"
#include "storage/folder/options.h"

namespace skein::storage {

// The right of this process to replace an RDB file: the lock of `path`.lock, held until the last reference is dropped.
class SnapshotClaim {
 public:
  // The process has one object for each path, so a running save and the configuration share the lock.
  static std::shared_ptr<SnapshotClaim> Of(FileSystem* fs, const std::string& path);
  static std::string LockOf(const std::string& path) { return path + ".lock"; }
  // Fails if a process holds the claim. Changes nothing.
  static absl::Status CheckFree(FileSystem* fs, const std::string& path);

  // Takes the lock, unless this process has it already. Fails if another process has it.
  absl::Status Take();

 private:
  SnapshotClaim(FileSystem* fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  FileSystem* const fs_;
  const std::string path_;
  Mutex mutex_;
  std::unique_ptr<FileLock> lock_ ABSL_GUARDED_BY(mutex_);
};

// Records in the AOF's lock file that the AOF belongs to the server with this dbfilename. The file keeps a few earlier
// names, because a running server can change its name without saving that change. Needs the AOF's lock.
// `server` is one line that tells apart servers with the same dbfilename.
void RecordAofOwner(const DataSetOptions& options, const std::string& server);
// The `server` that was recorded last, or an empty string.
std::string LastAofServer(const DataSetOptions& options);
// Fails if options.dir has an AOF under another name whose server has crashed and is not running. Call it before the
// first AOF is created, because that server may be this one with other file names.
absl::Status CheckNoAofLeftBehind(const DataSetOptions& options);
// Fails if an AOF exists that a server with another dbfilename has written.
absl::Status CheckAofOwner(const DataSetOptions& options);

// The path of `name`, a file in options.dir that belongs to the data, or to the cluster node. Its name begins with
// dbfilename, or with cluster-config-file, unless that directive has its default value.
std::string DataFilePath(const DataSetOptions& options, std::string_view name);
std::string NodeFilePath(const DataSetOptions& options, std::string_view name);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_OWNERSHIP_H_
