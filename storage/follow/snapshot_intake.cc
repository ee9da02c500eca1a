#include "storage/follow/snapshot_intake.h"

#include <algorithm>
#include <cstring>

namespace skein::storage {

void SnapshotIntake::Feed(std::string bytes) {
  const MutexLock lock(&mutex_);
  if (bytes.empty() || closed_) return;
  queued_bytes_ += bytes.size();
  queue_.push_back(std::move(bytes));
  full_ = queued_bytes_ >= kQueueLimit;
  changed_.SignalAll();
}

bool SnapshotIntake::full() const {
  const MutexLock lock(&mutex_);
  return full_;
}

void SnapshotIntake::Finish() {
  const MutexLock lock(&mutex_);
  finished_ = true;
  changed_.SignalAll();
}

void SnapshotIntake::Close() {
  const MutexLock lock(&mutex_);
  closed_ = true;
  queue_.clear();
  changed_.SignalAll();
}

void SnapshotIntake::AwaitClose() {
  const MutexLock lock(&mutex_);
  while (!closed_) changed_.Wait(&mutex_);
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
  std::string before;  // freed without the lock
  bool drained = false;
  {
    const MutexLock lock(&mutex_);
    while (wait && queue_.empty() && !finished_ && !closed_) changed_.Wait(&mutex_);
    if (closed_) return absl::CancelledError("cancelled");
    if (queue_.empty()) return false;
    before = std::exchange(current_, std::move(queue_.front()));
    taken_ = 0;
    queue_.pop_front();
    queued_bytes_ -= current_.size();
    drained = full_ && queued_bytes_ < kQueueLimit / 2;
    if (drained) full_ = false;
  }
  if (drained) on_room_();
  return true;
}

}  // namespace skein::storage
