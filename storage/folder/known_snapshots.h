// Tells the RDB file that the node has last written or loaded from one that somebody has put in its place. The list is
// kept in the AOF directory, so that it is copied and restored together with the log that it applies to.
// storage/FORMAT.md has its format. Any thread that holds the claim of the RDB file.
#ifndef SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
#define SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/options.h"

namespace skein::storage {

enum class SnapshotOrigin : uint8_t {
  kUntracked,  // there is no list, or no RDB file
  kOwn,
  kStray,     // a later snapshot from another program, which was there before the last write to the log
  kRestored,  // another file, which has appeared since
  kDoubtful,  // the times of the files fit a restore, but also a copy or a chown of the directory
};

class KnownSnapshots {
 public:
  // `dir` holds the RDB file, and `aof_dir` is the path of the AOF directory.
  KnownSnapshots(FileSystem* fs, const std::string& dir, const std::string& aof_dir, const std::string& rdb_name);
  explicit KnownSnapshots(const DataSetOptions& options);

  // `last_write` is the time at which the log ended, and `saved` the time that the RDB file gives for its data.
  absl::StatusOr<SnapshotOrigin> Origin(UnixMillis last_write, UnixMillis saved) const;
  // Durably makes the present file, if there is one, the only known snapshot. Without `create`, it only updates a list
  // that exists. Does nothing without an AOF directory.
  absl::Status Adopt(bool create) const;
  // Durably adds the file at `next` to a list that exists. Call it before that file is renamed to the RDB file.
  absl::Status Expect(const std::string& next) const;

 private:
  // Returns an empty string if the list is missing or is not understood.
  absl::StatusOr<std::string> Read() const;
  absl::Status Write(const std::string& lines) const;

  FileSystem* const fs_;
  const std::string rdb_path_, list_path_;  // empty if the data set has no RDB file
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
