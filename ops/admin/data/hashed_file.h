// Computes the SHA-256 of a file while it is read, so that verifying a remote file downloads it only once.
#ifndef SKEIN_OPS_ADMIN_DATA_HASHED_FILE_H_
#define SKEIN_OPS_ADMIN_DATA_HASHED_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/manifest.h"
#include "ops/admin/store/store.h"

namespace skein::admin {

class HashedFile final : public ReadOnlyFile {
 public:
  explicit HashedFile(std::unique_ptr<storage::File> file) : file_(std::move(file)) {}

  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }
  absl::StatusOr<size_t> ReadAt(uint64_t offset, char* out, size_t size) override {
    ASSIGN_OR_RETURN(size, file_->ReadAt(offset, out, size));
    if (offset == hashed_ && checksum_.empty()) {
      sha256_.Add({out, size});
      hashed_ += size;
    }
    return size;
  }

  // Reads whatever has not yet been read in order.
  absl::StatusOr<std::string> Checksum() {
    std::string buffer(size_t{1} << 20, '\0');
    while (checksum_.empty()) {
      ASSIGN_OR_RETURN(const size_t size, ReadAt(hashed_, buffer.data(), buffer.size()));
      if (size == 0) checksum_ = sha256_.Finish();
    }
    return checksum_;
  }

 private:
  const std::unique_ptr<storage::File> file_;
  Sha256 sha256_;
  uint64_t hashed_ = 0;
  std::string checksum_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_HASHED_FILE_H_
