// A file of records that are about to be removed from a log (storage/FORMAT.md, "Lost records"). Waits for the disk.
#ifndef SKEIN_STORAGE_FOLDER_LOST_FILE_H_
#define SKEIN_STORAGE_FOLDER_LOST_FILE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/log/record.h"

namespace skein::storage {

struct LostFile {
  std::string path;  // empty if there were no data records
  uint64_t records = 0;
};

// Writes the file durably into `dir`. `header` needs no salt or time. `next` returns whole records with checksums, from
// header.start_lsn on, and finally none.
absl::StatusOr<LostFile> WriteLostFile(FileSystem* fs, const std::string& dir, FileHeader header,
                                       absl::FunctionRef<absl::StatusOr<std::string_view>()> next);

// Removes the partial files that a crash has left. At startup, with the folder's lock.
void RemoveHalfLostRecords(FileSystem* fs, const std::string& dir);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_LOST_FILE_H_
