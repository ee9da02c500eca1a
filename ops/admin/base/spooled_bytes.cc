#include "ops/admin/base/spooled_bytes.h"

#include <sys/mman.h>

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
  if (file_ != nullptr && !file_->Append(bytes).ok()) {
    held_.resize(file_->size());
    RETURN_IF_ERROR(std::exchange(file_, nullptr)->Read(0, held_.data(), held_.size()));
  }
  if (file_ == nullptr) {
    held_ += bytes;
    return absl::OkStatus();
  }
  if (file_->size() < size_) return absl::OkStatus();
  ASSIGN_OR_RETURN(mapping_, file_->Map(size_));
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
