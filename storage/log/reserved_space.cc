#include "storage/log/reserved_space.h"

#include <sys/uio.h>

#include <vector>

namespace skein::storage {

void ReservedSpace::Renew(File* file, uint64_t end, uint64_t written) {
  // Each reserved byte is written twice, which pays only if several syncs share a step.
  constexpr uint64_t kMaxWritten = kStep / 4, kPage = 4096;
  static constexpr char kZeros[kPage] = {};
  if (extends_past(end) || written > kMaxWritten) return;
  size_ = (end + kStep) / kPage * kPage;
  std::vector<iovec> zeros((size_ - end + kPage - 1) / kPage, {const_cast<char*>(kZeros), kPage});
  zeros.front().iov_len -= end % kPage;
  // On a full disk, what could be written is left to the records.
  file->WriteAt(end, zeros).IgnoreError();
}

absl::Status ReservedSpace::Release(File* file, uint64_t end) {
  if (!extends_past(end)) return absl::OkStatus();
  absl::Status status = file->Truncate(end);
  if (status.ok()) Forget();
  return status;
}

}  // namespace skein::storage
