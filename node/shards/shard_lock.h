// The lock of a storage shard. One loop can hold it exclusively, or many can share it and lock slots. It never blocks a
// thread: a loop that cannot take it asks to be woken, and does other work meanwhile. Loops use it through ShardLocks.
//
// A sharer writes only to its own cache line, and then checks that there is no holder. A holder first closes the lock,
// and then waits for the sharers to leave. Both use sequentially consistent operations, so one of them sees the other.
#ifndef SKEIN_NODE_SHARDS_SHARD_LOCK_H_
#define SKEIN_NODE_SHARDS_SHARD_LOCK_H_

#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <set>
#include <tuple>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "glog/logging.h"
#include "node/runtime/event_loop.h"
#include "node/util/loop_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ABSL_LOCKABLE alignas(64) ShardLock {
 public:
  static constexpr uint32_t kNobody = UINT32_MAX;

  // The loops below `sharers` may share it.
  explicit ShardLock(uint32_t sharers = 0) : sharers_(sharers) { CHECK_LE(sharers, 64 * joined_.size()); }

  // ---- Exclusive mode
  bool FreeFor(uint32_t loop) const {
    const uint32_t next = next_.load();
    return holder() == kNobody && (next == kNobody || next == loop) && !(was_shared() && HasSlowSharer());
  }
  // After a success no loop begins to share the lock, but the caller still has to wait for those that do.
  bool TryLock(uint32_t loop) {
    uint32_t nobody = kNobody;
    return FreeFor(loop) && holder_.compare_exchange_strong(nobody, loop);
  }
  // Returns the loops to wake.
  LoopSet Unlock() {
    holder_.store(kNobody);
    return waiters_.load() == 0 ? 0 : TakeWaiters();
  }
  uint32_t holder() const { return holder_.load(); }
  void AssertHeld() const ABSL_ASSERT_EXCLUSIVE_LOCK() {
    DCHECK(EventLoop::Current() == nullptr || holder() == EventLoop::Current()->index());
  }

  // ---- Shared mode
  // Adds the loops to wake to `*wake`.
  bool TryShare(uint32_t loop, LoopSet* wake);
  // Returns the loops to wake.
  LoopSet Unshare(uint32_t loop);
  bool SharedBy(uint32_t loop) const { return loop < sharers_.size() && sharers_[loop].inside.load(); }
  void AssertShared() const ABSL_ASSERT_SHARED_LOCK() {
    DCHECK(EventLoop::Current() == nullptr || holder() == EventLoop::Current()->index() ||
           SharedBy(EventLoop::Current()->index()));
  }
  // These are about the loops that have shared the lock since a holder last called ForgetSharers.
  bool was_shared() const { return (joined_[0] | joined_[1] | joined_[2] | joined_[3]) != 0; }
  template <typename F>
  void ForEachSharer(F&& fn) const {
    for (uint32_t word = 0; word * 64 < sharers_.size(); ++word) {
      for (uint64_t bits = joined_[word]; bits != 0; bits &= bits - 1) fn(word * 64 + std::countr_zero(bits));
    }
  }
  void ForgetSharers();

  // ---- Waiting
  // The next Unlock returns this loop. The caller must try again afterwards, in case that has just happened.
  void AddWaiter(uint32_t loop) { waiters_.fetch_or(LoopBit(loop)); }
  bool HasWaiter(uint32_t loop) const { return (waiters_.load(std::memory_order_relaxed) & LoopBit(loop)) != 0; }
  LoopSet TakeWaiters() { return waiters_.exchange(0); }
  // Makes the sharer's Unshare return `waiter`, and marks the sharer as slow. Returns false if it has already left.
  bool AwaitSharer(uint32_t sharer, uint32_t waiter);
  // Does that for the sharers that are known to be slow, and returns whether there are any.
  bool AwaitSlowSharers(uint32_t waiter);
  bool IsSlow(uint32_t sharer) const { return SharedBy(sharer) && sharers_[sharer].waiters.load() != 0; }

  // While there are reservations, only the loop with the lowest ticket can take the lock exclusively. Without them, a
  // loop that releases the lock would always have it again before a woken one arrives.
  //
  // If that reservation `closes` the lock, it also keeps other sharers out, but only after the slow sharers that it has
  // found have left. Otherwise one slow command, followed by any background work, would stop all slots.
  void Reserve(uint32_t loop, uint64_t ticket, bool closes = true);
  // Undoes one Reserve. Returns the loops to wake.
  LoopSet CancelReservation(uint32_t loop, uint64_t ticket, bool closes = true);

  // Of the latest holder: see ShardLocks::set_batch_size.
  uint32_t batch_size() const { return batch_size_.load(std::memory_order_relaxed); }
  void set_batch_size(uint32_t commands) { batch_size_.store(commands, std::memory_order_relaxed); }

  // ---- Long holds
  // The holder or a sharer is a script or transaction that runs for a long time or waits for another loop, so other
  // loops must not block on the lock.
  bool held_long() const { return held_long_.load(std::memory_order_acquire) || long_sharers_.load() != 0; }
  void set_held_long(bool yes) { held_long_.store(yes, std::memory_order_release); }
  bool SharedLongBy(uint32_t loop) const { return long_sharers_.load() != 0 && sharers_[loop].is_long.load(); }
  void set_shared_long(uint32_t loop, bool yes);
  // The BUSY error once such a script has passed busy-reply-threshold; else null.
  const char* busy() const;
  void set_busy(const char* error) { busy_.store(error, std::memory_order_release); }
  // Returns whether that has changed the sharer's error.
  bool set_sharer_busy(uint32_t loop, const char* error) { return sharers_[loop].busy.exchange(error) != error; }

 private:
  struct alignas(64) Sharer {
    std::atomic<bool> inside{false}, is_long{false};
    std::atomic<LoopSet> waiters{0};
    std::atomic<const char*> busy{nullptr};
  };

  // Whether a reservation keeps this loop from sharing the lock.
  bool IsClosedTo(uint32_t loop) const;
  bool IsStraggler(uint32_t loop) const { return (stragglers_.load() & LoopBit(loop)) != 0; }
  bool HasSlowSharer() const;
  void PublishFirstReservation() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<uint32_t> holder_{kNobody};
  std::atomic<uint32_t> next_{kNobody};  // the loop of the first reservation
  std::atomic<uint32_t> batch_size_{0};
  std::atomic<bool> held_long_{false};
  std::atomic<bool> closed_{false};  // by the first reservation
  std::atomic<uint16_t> long_sharers_{0};
  std::atomic<LoopSet> waiters_{0};
  std::atomic<LoopSet> stragglers_{0};             // the slow sharers that were found before the lock was closed
  std::array<std::atomic<uint64_t>, 4> joined_{};  // one bit for each loop
  std::vector<Sharer> sharers_;
  std::atomic<const char*> busy_{nullptr};
  storage::Mutex mutex_;
  std::multiset<std::tuple<uint64_t, uint32_t, bool>> reservations_ ABSL_GUARDED_BY(mutex_);  // ticket, loop, closes
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_LOCK_H_
