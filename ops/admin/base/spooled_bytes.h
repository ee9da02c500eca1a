// A string that takes little memory at any size, because a large one is a mapped temporary file.
#ifndef SKEIN_OPS_ADMIN_BASE_SPOOLED_BYTES_H_
#define SKEIN_OPS_ADMIN_BASE_SPOOLED_BYTES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "ops/admin/base/scratch_file.h"

namespace skein::admin {

// Only the pages that have been read are resident, until Release. If TMPDIR is full or not writable, the bytes stay in
// memory.
class SpooledBytes {
 public:
  static constexpr size_t kMaxInMemory = size_t{4} << 20;
  static constexpr size_t kPieceBytes = size_t{1} << 20;

  SpooledBytes() = default;
  explicit SpooledBytes(std::string bytes) : held_(std::move(bytes)) {}
  // Creates an empty string, to which exactly `size` bytes must be appended before it is read.
  static SpooledBytes Expecting(uint64_t size);
  absl::Status Append(std::string_view bytes);

  std::string_view view() const { return mapping_ ? std::string_view(mapping_.get(), size_) : held_; }
  // Drops the resident pages. Views remain valid.
  void Release() const;
  // Passes `part` to `on_piece` in pieces, with a Release after each.
  absl::Status Stream(std::string_view part, absl::FunctionRef<absl::Status(std::string_view)> on_piece) const;

 private:
  std::string held_;
  uint64_t size_ = 0;
  std::unique_ptr<ScratchFile> file_;  // until it is complete
  std::shared_ptr<char> mapping_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_SPOOLED_BYTES_H_
