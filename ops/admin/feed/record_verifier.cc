#include "ops/admin/feed/record_verifier.h"

#include "storage/log/record.h"

namespace skein::admin {

bool RecordVerifier::Add(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t header_left = storage::kRecordHeaderSize - header_.size();
    const std::string_view piece = bytes.substr(0, header_left != 0 ? header_left : body_left_);
    bytes.remove_prefix(piece.size());
    if (header_left != 0) {
      header_ += piece;
      if (piece.size() < header_left) break;
      if (!StartBody()) return false;
    } else {
      if (expected_) checksum_ = storage::Crc32c(piece, checksum_);
      body_left_ -= piece.size();
    }
    if (body_left_ != 0) continue;
    if (expected_ && *expected_ != checksum_) return false;
    header_.clear();
  }
  return true;
}

bool RecordVerifier::StartBody() {
  body_left_ = storage::RawBodySize(header_.data());
  checksum_ = 0;
  expected_.reset();
  if (!storage::HasChecksums(header_.data())) return true;
  const absl::StatusOr<storage::RecordHeader> header = storage::DecodeRecordHeader(header_);
  if (header.ok()) expected_ = header->body_crc;
  return !absl::IsDataLoss(header.status());  // RecordSplitter reports the records of a newer release
}

}  // namespace skein::admin
