// Zeros after the last record of an incr file, for a log that syncs every write.
//
// A sync of appended data must also write the file's size and allocate blocks. Overwriting blocks that exist takes
// neither, and is about twice as fast. fallocate does not help, because the first write to each block still changes
// metadata. Readers take a tail of zeros as the end of the file (storage/FORMAT.md).
#ifndef SKEIN_STORAGE_LOG_RESERVED_SPACE_H_
#define SKEIN_STORAGE_LOG_RESERVED_SPACE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "storage/base/file.h"

namespace skein::storage {

// Used by the thread that writes the file.
class ReservedSpace {
 public:
  // A larger step would delay the one sync that has to write it.
  static constexpr uint64_t kStep = uint64_t{256} << 10;

  // After `written` bytes were appended, so that the records end at `end`: reserves more if none is left. A failure is
  // not reported, because appending needs no reservation.
  void Renew(File* file, uint64_t end, uint64_t written);
  bool extends_past(uint64_t end) const { return size_ > end; }
  // Truncates the file to `end`, if it is longer.
  absl::Status Release(File* file, uint64_t end);
  // The file has been replaced or truncated.
  void Forget() { size_ = 0; }

 private:
  uint64_t size_ = 0;  // the file is no longer than this or its records
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_RESERVED_SPACE_H_
