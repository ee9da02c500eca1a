// Divides more data than fits in memory into bins. Used by one thread.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_SPOOL_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_SPOOL_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "ops/admin/base/scratch_file.h"

namespace skein::admin {

// Many sequences of bytes, called bins, in one file. It buffers a few megabytes for all of them together.
class BinSpool {
 public:
  BinSpool(std::unique_ptr<ScratchFile> file, size_t bins) : file_(std::move(file)), bins_(bins) {}

  absl::Status Append(size_t bin, std::initializer_list<std::string_view> pieces);
  // Reads a bin from its start, in chunks. The bytes of one Append are always in one chunk.
  absl::Status Read(size_t bin, absl::FunctionRef<absl::Status(std::string_view chunk)> on_chunk);
  size_t bins() const { return bins_.size(); }

 private:
  // Each chunk in the file starts with the place of the one before it in its bin.
  struct Place {
    uint64_t offset = 0, size = 0;
  };
  struct Bin {
    Place last;
    std::string buffer;
  };

  absl::Status WriteChunk(Bin& bin, std::initializer_list<std::string_view> pieces);
  absl::Status Flush();

  std::unique_ptr<ScratchFile> file_;
  std::vector<Bin> bins_;
  size_t buffered_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_SPOOL_H_
