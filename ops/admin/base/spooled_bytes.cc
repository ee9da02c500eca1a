#include "ops/admin/base/spooled_bytes.h"

#include <sys/mman.h>

#include <cerrno>

#include "ops/admin/base/status_macros.h"

namespace skein::admin {

SpooledBytes SpooledBytes::Expecting(uint64_t size) {
  SpooledBytes bytes;
  bytes.size_ = size;
  if (size <= kMaxInMemory) {
    bytes.held_.reserve(size);
  } else if (auto file = ScratchFile::Create(); file.ok()) {
    bytes.file_ = *std::move(file);
  }
  return bytes;
}

absl::Status SpooledBytes::Append(std::string_view bytes) {
  if (file_ == nullptr) {
    held_ += bytes;
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(file_->Append(bytes));
  if (file_->size() < size_) return absl::OkStatus();
  void* const address = mmap(nullptr, size_, PROT_READ, MAP_SHARED, file_->fd(), 0);
  if (address == MAP_FAILED) return storage::ErrnoStatus(errno, "cannot map a temporary file in TMPDIR");
  mapping_.reset(static_cast<char*>(address), [size = size_](char* start) { munmap(start, size); });
  file_.reset();
  return absl::OkStatus();
}

void SpooledBytes::Release() const {
  if (mapping_) madvise(mapping_.get(), size_, MADV_DONTNEED);  // a failure only leaves the pages resident
}

absl::Status SpooledBytes::Stream(std::string_view part,
                                  absl::FunctionRef<absl::Status(std::string_view)> on_piece) const {
  for (size_t at = 0; at < part.size(); at += kPieceBytes) {
    RETURN_IF_ERROR(on_piece(part.substr(at, kPieceBytes)));
    Release();
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
