// Lets commands that need several shard locks, such as DBSIZE, alternate with eviction. Thread-safe.
//
// Such a command gives up its locks when one is missing. Loops that evict slice after slice hold their locks nearly all
// the time, so it would rarely find all of them free.
#ifndef SKEIN_NODE_SHARDS_MULTI_LOCK_WAITS_H_
#define SKEIN_NODE_SHARDS_MULTI_LOCK_WAITS_H_

#include <atomic>
#include <cstdint>
#include <utility>

#include "node/util/loop_set.h"

namespace skein::node {

class alignas(64) MultiLockWaits {
 public:
  // A command of this loop has failed to get its locks.
  void Begin(uint32_t loop) { waiting_.fetch_or(LoopBit(loop), std::memory_order_relaxed); }
  void End(uint32_t loop) {
    if ((waiting_.load(std::memory_order_relaxed) & LoopBit(loop)) == 0) return;
    waiting_.fetch_and(~LoopBit(loop), std::memory_order_relaxed);
    ended_.fetch_add(1, std::memory_order_relaxed);
  }

  // True if no command waits, or if a wait has ended since the last call with this `ended`, which starts at 0.
  bool AllowsSlice(uint64_t* ended) const {
    const uint64_t now = ended_.load(std::memory_order_relaxed);
    return std::exchange(*ended, now) != now || waiting_.load(std::memory_order_relaxed) == 0;
  }

 private:
  std::atomic<LoopSet> waiting_{0};
  std::atomic<uint64_t> ended_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_MULTI_LOCK_WAITS_H_
