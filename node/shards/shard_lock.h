// The lock of a storage shard. It never blocks a thread: a loop that cannot take it asks to be woken, and does other
// work meanwhile. Loops use it through ShardLocks. Thread-safe.
#ifndef SKEIN_NODE_SHARDS_SHARD_LOCK_H_
#define SKEIN_NODE_SHARDS_SHARD_LOCK_H_

#include <atomic>
#include <cstdint>
#include <set>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "glog/logging.h"
#include "node/runtime/event_loop.h"
#include "node/util/loop_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ABSL_LOCKABLE alignas(64) ShardLock {
 public:
  static constexpr uint32_t kNobody = UINT32_MAX;

  bool FreeFor(uint32_t loop) const {
    const uint32_t next = next_.load(std::memory_order_seq_cst);
    return holder() == kNobody && (next == kNobody || next == loop);
  }
  bool TryLock(uint32_t loop) {
    if (!FreeFor(loop)) return false;
    uint32_t nobody = kNobody;
    return holder_.compare_exchange_strong(nobody, loop, std::memory_order_acquire, std::memory_order_relaxed);
  }
  // Returns the loops to wake.
  LoopSet Unlock() {
    holder_.store(kNobody, std::memory_order_seq_cst);
    return waiters_.load(std::memory_order_seq_cst) == 0 ? 0 : waiters_.exchange(0, std::memory_order_seq_cst);
  }
  uint32_t holder() const { return holder_.load(std::memory_order_seq_cst); }
  void AssertHeld() const ABSL_ASSERT_EXCLUSIVE_LOCK() {
    DCHECK(EventLoop::Current() == nullptr || holder() == EventLoop::Current()->index());
  }

  // The next Unlock returns this loop. The caller must try again afterwards, in case that has just happened.
  void AddWaiter(uint32_t loop) { waiters_.fetch_or(LoopBit(loop), std::memory_order_seq_cst); }
  bool HasWaiter(uint32_t loop) const { return (waiters_.load(std::memory_order_relaxed) & LoopBit(loop)) != 0; }
  LoopSet TakeWaiters() { return waiters_.exchange(0, std::memory_order_seq_cst); }

  // While there are reservations, only the loop with the lowest ticket can take the lock. Without them, a loop that
  // releases the lock would always have it again before a woken one arrives.
  void Reserve(uint32_t loop, uint64_t ticket) {
    const storage::MutexLock lock(&mutex_);
    reservations_.emplace(ticket, loop);
    next_.store(reservations_.begin()->second);
  }
  // Undoes one Reserve. Returns the loops to wake.
  LoopSet CancelReservation(uint32_t loop, uint64_t ticket) {
    const storage::MutexLock lock(&mutex_);
    reservations_.erase(reservations_.find({ticket, loop}));
    next_.store(reservations_.empty() ? kNobody : reservations_.begin()->second);
    return holder() == kNobody ? TakeWaiters() : 0;
  }

  // Of the latest holder: see ShardLocks::set_batch_size.
  uint32_t batch_size() const { return batch_size_.load(std::memory_order_relaxed); }
  void set_batch_size(uint32_t commands) { batch_size_.store(commands, std::memory_order_relaxed); }

  // The holder is a script or transaction that runs for a long time or waits for another loop, so other loops must not
  // block on the lock.
  bool held_long() const { return held_long_.load(std::memory_order_acquire); }
  void set_held_long(bool yes) { held_long_.store(yes, std::memory_order_release); }
  // The BUSY error once that script has passed busy-reply-threshold; else null.
  const char* busy() const { return busy_.load(std::memory_order_acquire); }
  void set_busy(const char* error) { busy_.store(error, std::memory_order_release); }

 private:
  std::atomic<uint32_t> holder_{kNobody};
  std::atomic<uint32_t> next_{kNobody};  // the loop of the first reservation
  std::atomic<uint32_t> batch_size_{0};
  std::atomic<bool> held_long_{false};
  std::atomic<LoopSet> waiters_{0};
  std::atomic<const char*> busy_{nullptr};
  storage::Mutex mutex_;
  std::multiset<std::pair<uint64_t, uint32_t>> reservations_ ABSL_GUARDED_BY(mutex_);  // ticket and loop
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_LOCK_H_
