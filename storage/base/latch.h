// A lock for critical sections that are much shorter than putting a thread to sleep. A waiter spins, and gives up its
// processor only if the holder seems to have been preempted. The holder must not wait for a slot or a storage shard.
#ifndef SKEIN_STORAGE_BASE_LATCH_H_
#define SKEIN_STORAGE_BASE_LATCH_H_

#include <atomic>

#include "absl/base/thread_annotations.h"
#include "glog/logging.h"
#include "storage/base/lock_probe.h"

namespace skein::storage {

class ABSL_LOCKABLE Latch {
 public:
  void Lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() {
    if (locked_.exchange(true, std::memory_order_acquire)) [[unlikely]]
      Wait();
    NoteLockStep(LockStep::kLockLatch, this);
    if (DCHECK_IS_ON()) ++held_by_thread_;
  }
  void Unlock() ABSL_UNLOCK_FUNCTION() {
    if (DCHECK_IS_ON()) --held_by_thread_;
    NoteLockStep(LockStep::kUnlockLatch, this);
    locked_.store(false, std::memory_order_release);
  }
  // How many latches the calling thread holds. Only builds with DCHECKs count them.
  static int held_by_thread() { return held_by_thread_; }

 private:
  void Wait();

  static inline constinit thread_local int held_by_thread_ = 0;

  std::atomic<bool> locked_{false};
};

class ABSL_SCOPED_LOCKABLE LatchLock {
 public:
  // `needed` is false if a coarser lock already excludes all other threads.
  explicit LatchLock(Latch* latch, bool needed = true) ABSL_EXCLUSIVE_LOCK_FUNCTION(latch)
      : latch_(needed ? latch : nullptr) {
    if (latch_ != nullptr) latch_->Lock();
  }
  ~LatchLock() ABSL_UNLOCK_FUNCTION() {
    if (latch_ != nullptr) latch_->Unlock();
  }
  LatchLock(const LatchLock&) = delete;
  LatchLock& operator=(const LatchLock&) = delete;

 private:
  Latch* const latch_;
};

// One step of waiting for another thread that will finish soon. `tries` is the number of earlier steps.
void SpinOrYield(uint64_t tries);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_LATCH_H_
