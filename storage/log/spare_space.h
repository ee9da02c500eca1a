// Disk space that an incr file holds beyond its end.
//
// A write runs before its record is written. If that record met a full disk, the client would get INDOUBT in place of
// its reply, and a popped element would reach nobody. A log therefore refuses new writes as soon as it cannot renew
// this space, and uses what is left of it for the writes that have already run. The file's size does not include it.
#ifndef SKEIN_STORAGE_LOG_SPARE_SPACE_H_
#define SKEIN_STORAGE_LOG_SPARE_SPACE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "storage/base/file.h"

namespace skein::storage {

// Used by the thread that writes the file.
class SpareSpace {
 public:
  // Renews the space after `end`, the end of the records, if little is left. Fails only if the disk is full.
  absl::Status Keep(File* file, uint64_t end);
  // Returns the space to the file system, because nothing more will be appended.
  void Release(File* file, uint64_t end);
  // The file has been replaced or truncated.
  void Forget() { *this = {}; }

 private:
  uint64_t covered_ = 0;  // up to where the space has been allocated, or the file system has declined to do so
  bool held_ = false;
};

// Marks the refusal of a log that still stores the records that it has accepted.
absl::Status MarkStillStores(absl::Status refusal);
bool StillStores(const absl::Status& refusal);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_SPARE_SPACE_H_
