#include "ops/admin/archive/segment_log.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/store/split_file.h"
#include "storage/log/record.h"

namespace skein::admin {
namespace {

static_assert(std::endian::native == std::endian::little);
constexpr size_t kMaxPieceBytes = size_t{1} << 20;
constexpr uint32_t kTrailerShard = UINT32_MAX;

struct PieceHead {
  uint64_t lsn = 0;  // in the trailer, the size of the valid pieces
  uint32_t shard = 0, size = 0;
  uint32_t reserved = 0, checksum = 0;

  std::string_view bytes() const { return {reinterpret_cast<const char*>(this), sizeof(PieceHead)}; }
  uint32_t Checksum(std::string_view body) const {
    return storage::Crc32c(body, storage::Crc32c(bytes().substr(0, sizeof(PieceHead) - sizeof(checksum))));
  }
};
static_assert(sizeof(PieceHead) == 24);

absl::Status DamagedLog() { return absl::DataLossError("the file is damaged or truncated"); }

}  // namespace

absl::Status SegmentLogWriter::Append(uint32_t shard, storage::Lsn lsn, std::string_view bytes) {
  for (size_t at = 0; at < bytes.size(); at += kMaxPieceBytes) {
    const std::string_view body = bytes.substr(at, kMaxPieceBytes);
    PieceHead head{.lsn = lsn + at, .shard = shard, .size = static_cast<uint32_t>(body.size())};
    head.checksum = head.Checksum(body);
    RETURN_IF_ERROR(file_->Append(head.bytes()));
    RETURN_IF_ERROR(file_->Append(body));
    size_ += sizeof(head) + body.size();
  }
  return absl::OkStatus();
}

absl::Status SegmentLogWriter::Finish() {
  PieceHead trailer{.lsn = valid_, .shard = kTrailerShard};
  trailer.checksum = trailer.Checksum({});
  RETURN_IF_ERROR(file_->Append(trailer.bytes()));
  return file_->Finish();
}

absl::StatusOr<SegmentLogReader> SegmentLogReader::Open(Store& segment, const std::string& name) {
  SegmentLogReader reader;
  reader.path_ = storage::JoinPath(segment.Text(), name);
  ASSIGN_OR_RETURN(reader.file_, OpenSplitFile(segment, name));
  ASSIGN_OR_RETURN(reader.size_, reader.file_->Size());
  reader.whole_.resize(reader.size_ <= kMaxPieceBytes ? reader.size_ : 0);
  RETURN_IF_ERROR(reader.file_->ReadAt(0, reader.whole_.data(), reader.whole_.size()).status());
  return reader;
}

absl::Status SegmentLogReader::ReadAt(uint64_t offset, void* to, size_t bytes) {
  if (offset > size_ || bytes > size_ - offset) return DamagedLog();
  if (whole_.empty()) return file_->ReadAt(offset, static_cast<char*>(to), bytes).status();
  std::memcpy(to, whole_.data() + offset, bytes);
  return absl::OkStatus();
}

absl::Status SegmentLogReader::Read(OnPiece on_piece) {
  const absl::Status status = ReadPieces(on_piece);
  return absl::IsDataLoss(status) ? absl::DataLossError(path_ + ": " + Message(status)) : status;
}

absl::Status SegmentLogReader::ReadPieces(OnPiece on_piece) {
  PieceHead head;
  RETURN_IF_ERROR(ReadAt(size_ - sizeof(head), &head, sizeof(head)));
  if (head.shard != kTrailerShard || head.checksum != head.Checksum({})) return DamagedLog();
  std::string body;
  for (uint64_t at = 0, end = head.lsn; at < end; at += sizeof(head) + body.size()) {
    RETURN_IF_ERROR(ReadAt(at, &head, sizeof(head)));
    body.resize(std::min<size_t>(head.size, kMaxPieceBytes));
    RETURN_IF_ERROR(ReadAt(at + sizeof(head), body.data(), body.size()));
    if (head.checksum != head.Checksum(body)) return DamagedLog();
    RETURN_IF_ERROR(on_piece(head.shard, head.lsn, body));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
