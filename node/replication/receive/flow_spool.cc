#include "node/replication/receive/flow_spool.h"

#include <errno.h>

#include <algorithm>

#include "glog/logging.h"

namespace skein::node {

size_t FlowSpool::Fill(FlowChannel& channel) {
  if (!wants_input()) return 0;
  const bool file_failed = tail_.size() >= kPieceBytes;
  const ssize_t n = channel.Read(tail_.Reserve(kPieceBytes), kPieceBytes);
  closed_ = n <= 0 && n != -EAGAIN;
  if (n <= 0) return 0;
  tail_.Advance(static_cast<size_t>(n));
  if (file_failed || tail_.size() < kPieceBytes) return static_cast<size_t>(n);
  if (const absl::Status status = file_.Write(written_, tail_.view()); status.ok()) {
    written_ += tail_.size();
    tail_.Clear();
  } else {
    LOG(WARNING) << "cannot buffer the primary's writes in a temporary file in " << file_.dir() << ": "
                 << status.message() << "; they wait in memory, and then on the primary";
  }
  return static_cast<size_t>(n);
}

absl::StatusOr<std::string> FlowSpool::Peek(uint64_t skip) const {
  const uint64_t offset = read_ + skip;
  if (offset >= written_) return std::string(tail_.view().substr(offset - written_, kPieceBytes));
  std::string piece(std::min<uint64_t>(kPieceBytes, written_ - offset), '\0');
  if (absl::Status status = file_.Peek(offset, piece); !status.ok()) return status;
  return piece;
}

absl::Status FlowSpool::Take(Buffer* out) {
  if (read_ == written_) {
    out->Append(tail_.view());
    tail_.Clear();
    return absl::OkStatus();
  }
  piece_.resize(std::min<uint64_t>(kPieceBytes, written_ - read_));
  if (absl::Status status = file_.Read(read_, &piece_); !status.ok()) return status;
  read_ += piece_.size();
  out->Append(std::string_view(piece_.data(), piece_.size()));
  return absl::OkStatus();
}

}  // namespace skein::node
