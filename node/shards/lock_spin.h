// How long a loop spins for a lock before it puts its work aside. The loop's thread.
#ifndef SKEIN_NODE_SHARDS_LOCK_SPIN_H_
#define SKEIN_NODE_SHARDS_LOCK_SPIN_H_

#include <algorithm>
#include <cstdint>
#include <thread>

#include "glog/logging.h"
#include "node/runtime/event_loop.h"
#include "node/shards/shard_set.h"
#include "storage/base/latch.h"
#include "storage/base/lock_probe.h"
#include "storage/base/spin_pause.h"

namespace skein::node {

class LockSpin {
 public:
  // `batch_size` is the number of commands that the loop is executing together.
  LockSpin(EventLoop* loop, ShardSet* shards, uint32_t batch_size)
      : shards_(*shards),
        batch_size_(batch_size),
        per_command_(loop->rate().Cycles(kNanosPerCommand)),
        yield_at_(ReadCycles() + loop->rate().Cycles(kSpinNanos)),
        ask_at_(yield_at_ - loop->rate().Cycles(kSpinNanos - kAskNanos) + per_command_ * batch_size) {
    DCHECK_EQ(storage::Latch::held_by_thread(), 0) << "slot lock rule 4: the holder of a latch waits for a lock";
    storage::NoteLockStep(storage::LockStep::kWait);
  }

  // Pauses briefly, and returns false when the time is over. A loop that holds other locks should not yield.
  bool Continue(uint32_t holder, uint32_t holders_batch_size, bool may_yield) {
    const uint64_t now = ReadCycles();
    if (now > ask_at_) Ask(holder);
    if (now >= yield_at_ + per_command_ * std::max(batch_size_, holders_batch_size)) {
      storage::NoteLockStep(storage::LockStep::kResume);
      return false;
    }
    // The holder may be waiting for this core.
    if (now > yield_at_ && may_yield) std::this_thread::yield();
    for (int i = 0; i < 2; ++i) storage::SpinPause();
    return true;
  }
  // Asks the holder to release its locks after its current command.
  void Ask(uint32_t holder) {
    if (holder != asked_ && holder != ShardLock::kNobody)
      shards_.wanted_from(asked_ = holder).store(true, std::memory_order_relaxed);
  }

 private:
  // Longer than an ordinary command, and about what sleeping and being woken costs.
  static constexpr double kSpinNanos = 25'000;
  // After so long the holder is asked to release what its next command does not need.
  static constexpr double kAskNanos = 15'000;
  // Added for each command of a batch. Waiting for the end of the holder's batch is cheaper than moving the shard
  // between two caches for every command, and a batch that is put aside has to be prepared again.
  static constexpr double kNanosPerCommand = 3000;

  ShardSet& shards_;
  const uint32_t batch_size_;
  const uint64_t per_command_, yield_at_, ask_at_;
  uint32_t asked_ = ShardLock::kNobody;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOCK_SPIN_H_
