// Tells the RDB file that the node has last written or loaded from one that somebody has put in its place. The list is
// a file beside the RDB file; storage/FORMAT.md has its format. Any thread that holds the claim of the RDB file.
#ifndef SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
#define SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "storage/base/file.h"

namespace skein::storage {

enum class SnapshotOrigin : uint8_t {
  kUntracked,  // there is no list, or no RDB file
  kOwn,
  kForeign,
};

// In all of these, `path` is that of the RDB file.
absl::StatusOr<SnapshotOrigin> OriginOfSnapshot(FileSystem* fs, const std::string& path);
// Durably makes the present file, if there is one, the only known snapshot. Without `create`, it only updates a list
// that exists.
absl::Status AdoptSnapshot(FileSystem* fs, const std::string& path, bool create);
// Durably adds the file at `next` to a list that exists. Call it before that file is renamed to `path`.
absl::Status ExpectSnapshot(FileSystem* fs, const std::string& path, const std::string& next);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_KNOWN_SNAPSHOTS_H_
