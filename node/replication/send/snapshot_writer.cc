#include "node/replication/send/snapshot_writer.h"

#include <algorithm>

#include "glog/logging.h"

namespace skein::node {

absl::Status SnapshotWriter::Write(std::string_view frame) {
  if (unsent_.empty() || !Spill(frame)) {
    if (refused_ && env_.expendable) return absl::ResourceExhaustedError("it is slow, and the disk has no room for it");
    if (absl::Status status = Flush(); !status.ok()) return status;
    buffer_.assign(frame.begin(), frame.end());
    unsent_ = {buffer_.data(), buffer_.size()};
  }
  return Send(/*all=*/refused_);
}

bool SnapshotWriter::Spill(std::string_view frame) {
  LOG_IF(INFO, written_ == 0) << env_.name << ": it reads the snapshot too slowly; keeping it in a temporary file in "
                              << env_.dir;
  if (const absl::Status status = file_.Write(written_, frame); !status.ok()) {
    LOG(WARNING) << env_.name << ": cannot keep its snapshot in a temporary file in " << env_.dir << ": "
                 << status.message()
                 << (env_.expendable ? "" : "; writes may wait for this replica, up to repl-timeout");
    refused_ = true;
    return false;
  }
  written_ += frame.size();
  return true;
}

absl::Status SnapshotWriter::Send(bool all) {
  // After so long the snapshot goes on even without writes, because a save may be waiting behind it.
  constexpr int64_t kStalledMs = 2000;
  constexpr uint64_t kReadBytes = uint64_t{256} << 10;
  const auto keep_waiting = [&] {
    env_.waiting();
    return all || (env_.channel->stalled_ms() < kStalledMs && !env_.pressed());
  };
  for (bool first = true;; first = false) {
    // A socket that is never full must not keep the snapshot waiting for the whole file.
    if (!first && !all && env_.pressed()) return absl::OkStatus();
    absl::Status status = env_.channel->WriteWhile(&unsent_, env_.timeout_ms, *env_.cancelled, keep_waiting);
    if (!status.ok() || !unsent_.empty() || read_ == written_) return status;
    buffer_.resize(std::min(kReadBytes, written_ - read_));
    if (status = file_.Read(read_, &buffer_); !status.ok()) return status;
    read_ += buffer_.size();
    unsent_ = {buffer_.data(), buffer_.size()};
  }
}

}  // namespace skein::node
