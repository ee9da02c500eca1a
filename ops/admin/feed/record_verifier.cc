#include "ops/admin/feed/record_verifier.h"

#include <algorithm>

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
  constexpr storage::UnixMillis kLongestWaitMs = 60'000;
  body_left_ = storage::RawBodySize(header_.data());
  checksum_ = 0;
  expected_.reset();
  const bool summed = storage::HasChecksums(header_.data());
  const auto header = summed ? storage::DecodeRecordHeader(header_) : storage::DecodeRecordHeaderUnsummed(header_);
  // The code that decodes the records reports those of a newer release.
  if (!header.ok()) return !summed || !absl::IsDataLoss(header.status());
  if (summed) expected_ = header->body_crc;
  if (header->kind == storage::RecordKind::kData) {
    times_ = {std::max(times_.latest, header->time), times_.went_back || header->time < times_.latest - kLongestWaitMs};
  }
  return true;
}

}  // namespace skein::admin
