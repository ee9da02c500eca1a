// Tells the RDB file that the node has last written or loaded from one that somebody has put in its place, and the AOF
// that it was saved beside from one that somebody has put in its place. Each side has a record: a list in the AOF
// directory, which is copied and restored together with the log, and a note in the lock file of the RDB file.
// storage/FORMAT.md has the formats. Any thread that holds the claim of the RDB file.
#ifndef SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
#define SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/options.h"

namespace skein::storage {

// What the two records say about the RDB file that is there now.
struct SnapshotFacts {
  bool tracked = false;  // The AOF has a list.
  bool listed = false;   // The file is in that list.
  bool foreign = false;  // There is a file and a list, and the file is not in the list.
  bool noted = false;    // It is the file that the node last had here, beside whichever AOF.
  // It is listed, but has been written again while the list has not, which a copy of the directory does not explain.
  bool put_back = false;
  // The sum of the logs' end LSNs, if the node has stopped cleanly and the RDB file was then its own.
  std::optional<Lsn> stopped_at = {};
};

class KnownSnapshots {
 public:
  // `dir` holds the RDB file, and `aof_dir` is the path of the AOF directory.
  KnownSnapshots(FileSystem* fs, const std::string& dir, const std::string& aof_dir, const std::string& rdb_name);
  explicit KnownSnapshots(const DataSetOptions& options);

  absl::StatusOr<SnapshotFacts> Find() const;
  // Durably makes the present file, if there is one, the only known snapshot. Without `create`, it only updates a list
  // that exists. Does nothing without an AOF directory.
  absl::Status Adopt(bool create) const;
  // Likewise creates the list of an AOF that is not in place yet, and leaves the note alone.
  absl::Status Prepare() const;
  // Durably adds the file at `next` to a list that exists. Call it before that file is renamed to the RDB file.
  absl::Status Expect(const std::string& next) const;
  // Gives the list, if there is one, a hard link in a copy of the AOF directory. Call it whenever the RDB file gets
  // one, because a change to that file alone looks like a restore.
  absl::Status LinkInto(const std::string& aof_dir) const;
  // Records that the logs have been closed, so that any other RDB file must have appeared after their last write.
  absl::Status NoteStop(Lsn sum_of_ends) const;

 private:
  // Returns an empty string if the list is missing or is not understood.
  absl::StatusOr<std::string> Read() const;
  absl::Status Write(const std::string& lines) const;
  // Writes both records for the present file. `more` is added to the list.
  absl::Status Record(const std::string& more) const;

  FileSystem* const fs_;
  const std::string rdb_path_, list_path_;  // empty if the data set has no RDB file
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
