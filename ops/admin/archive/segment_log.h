// The file with the records of one segment. README.md has the format.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_SEGMENT_LOG_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_SEGMENT_LOG_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "ops/admin/store/store.h"
#include "storage/base/types.h"

namespace skein::admin {

class SegmentLogWriter {
 public:
  explicit SegmentLogWriter(std::unique_ptr<FileWriter> file) : file_(std::move(file)) {}

  absl::Status Append(uint32_t shard, storage::Lsn lsn, std::string_view bytes);
  // Readers ignore what follows the last checkpoint.
  void Checkpoint() { valid_ = size_; }
  bool at_checkpoint() const { return valid_ == size_; }
  absl::Status Finish();

 private:
  std::unique_ptr<FileWriter> file_;
  uint64_t size_ = 0, valid_ = 0;
};

class SegmentLogReader {
 public:
  // Reads a small file at once, which takes one request in object storage.
  static absl::StatusOr<SegmentLogReader> Open(Store& segment, const std::string& name);

  using OnPiece = absl::FunctionRef<absl::Status(uint32_t shard, storage::Lsn lsn, std::string_view bytes)>;
  // DataLoss, with the name of the file, if it is damaged or `on_piece` returns DataLoss.
  absl::Status Read(OnPiece on_piece);

 private:
  absl::Status ReadPieces(OnPiece on_piece);
  absl::Status ReadAt(uint64_t offset, void* to, size_t bytes);

  std::string path_;
  std::unique_ptr<storage::File> file_;
  uint64_t size_ = 0;
  std::string whole_;  // empty if it is large
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_SEGMENT_LOG_H_
