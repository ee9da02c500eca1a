#include "storage/follow/snapshot_intake.h"

#include <algorithm>
#include <cstring>

namespace skein::storage {

void SnapshotIntake::Feed(std::string bytes) {
  const std::lock_guard lock(mutex_);
  if (bytes.empty() || closed_) return;
  queued_bytes_ += bytes.size();
  queue_.push_back(std::move(bytes));
  full_ = queued_bytes_ >= kQueueLimit;
  changed_.notify_all();
}

bool SnapshotIntake::full() const {
  const std::lock_guard lock(mutex_);
  return full_;
}

void SnapshotIntake::Finish() {
  const std::lock_guard lock(mutex_);
  finished_ = true;
  changed_.notify_all();
}

void SnapshotIntake::Close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  queue_.clear();
  changed_.notify_all();
}

void SnapshotIntake::AwaitClose() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return closed_; });
}

absl::StatusOr<size_t> SnapshotIntake::Read(char* out, size_t size) {
  size_t got = 0;
  while (got < size) {
    if (taken_ == current_.size()) {
      const absl::StatusOr<bool> more = Take(/*wait=*/got == 0);
      if (!more.ok()) return more.status();
      if (!*more) break;
    }
    const size_t n = std::min(size - got, current_.size() - taken_);
    std::memcpy(out + got, current_.data() + taken_, n);
    got += n;
    taken_ += n;
  }
  return got;
}

absl::StatusOr<bool> SnapshotIntake::Take(bool wait) {
  std::unique_lock lock(mutex_);
  if (wait) changed_.wait(lock, [this] { return !queue_.empty() || finished_ || closed_; });
  if (closed_) return absl::CancelledError("cancelled");
  if (queue_.empty()) return false;
  const std::string before = std::exchange(current_, std::move(queue_.front()));  // freed without the lock
  taken_ = 0;
  queue_.pop_front();
  queued_bytes_ -= current_.size();
  const bool room = full_ && queued_bytes_ < kQueueLimit / 2;
  if (room) full_ = false;
  lock.unlock();
  if (room) on_room_();
  return true;
}

}  // namespace skein::storage
