#include "node/server/rendezvous.h"

namespace skein::node {

void Rendezvous::Attend(bool ready, absl::FunctionRef<void()> adopt) {
  {
    const storage::MutexLock lock(&mutex_);
    all_ready_ = all_ready_ && ready;
    ++arrived_;
    progress_.SignalAll();
    while (!changed_.has_value()) progress_.Wait(&mutex_);
    if (!*changed_) return;
  }
  adopt();
  const storage::MutexLock lock(&mutex_);
  ++adopted_;
  progress_.SignalAll();
  while (adopted_ != participants_) progress_.Wait(&mutex_);
}

bool Rendezvous::Coordinate(absl::FunctionRef<bool()> change) {
  bool all_ready = false;
  {
    const storage::MutexLock lock(&mutex_);
    while (arrived_ != participants_) progress_.Wait(&mutex_);
    all_ready = all_ready_;
  }
  // Outside the mutex, because `change` may take a lock and keep it.
  const bool changed = all_ready && change();
  const storage::MutexLock lock(&mutex_);
  changed_ = changed;
  progress_.SignalAll();
  while (changed && adopted_ != participants_) progress_.Wait(&mutex_);
  return changed;
}

}  // namespace skein::node
