#include "ops/admin/feed/record_splitter.h"

#include <algorithm>
#include <string>
#include <utility>

#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::Status RecordSplitter::Add(std::string_view bytes, OnRecord on_record) {
  while (!bytes.empty() || missing_ == 0) {
    const bool skipped = header_ && skip_single_slot_ && header_->slot != storage::kNoSlot;
    std::string_view piece = bytes.substr(0, std::min<uint64_t>(missing_, bytes.size()));
    bytes.remove_prefix(piece.size());
    missing_ -= piece.size();
    if (!skipped && (missing_ != 0 || has_partial_)) {
      if (!std::exchange(has_partial_, true)) partial_ = SpooledBytes::Expecting(piece.size() + missing_);
      RETURN_IF_ERROR(partial_.Append(piece));
      piece = partial_.view();
    }
    if (missing_ != 0) break;
    if (header_) {
      if (!skipped) RETURN_IF_ERROR(on_record(*header_, piece));
      next_ = header_->end();
      header_.reset();
      missing_ = storage::kRecordHeaderSize;
    } else {
      ASSIGN_OR_RETURN(header_, storage::DecodeRecordHeaderUnsummed(piece));
      if (header_->lsn != next_) return absl::DataLossError("no record starts at LSN " + std::to_string(next_));
      missing_ = header_->body_size;
    }
    if (std::exchange(has_partial_, false)) {
      SpooledBytes empty;
      std::swap(partial_, empty);  // an assignment would keep the capacity of a large record
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
