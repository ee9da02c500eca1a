// The sets of locks that one loop is waiting for, and the reservations that make the waiting fair. The loop's thread.
//
// All work that needs the same locks shares one wait, whose ticket is the time of its first failure. Every lock orders
// its reservations by ticket, so the oldest wait of the node gets all its locks once their holders have finished.
//
// A reserved lock is idle until its loop arrives, so a wait reserves as little as it can: nothing at first, then only
// locks that it has found taken, and at first only until its next success. If work is still left after that, the
// reservations stay until all of it has run.
//
// Callers do not announce that they have given up. A wait ends after a round of retries in which it did not fail.
#ifndef SKEIN_NODE_SHARDS_LOCK_WAITS_H_
#define SKEIN_NODE_SHARDS_LOCK_WAITS_H_

#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/shards/shard_lock.h"
#include "node/util/loop_set.h"

namespace skein::node {

// Times are in nanoseconds of CLOCK_MONOTONIC. Methods return the loops to wake.
class LockWaits {
 public:
  // A wait reserves nothing for this long.
  static constexpr int64_t kPatienceNanos = 500'000;
  // A wait without a success lasts this long after its last failure, for work that retries on a timer.
  static constexpr int64_t kLingerNanos = 3'000'000;
  // The number of successes that end a wait's reservations at once.
  static constexpr uint32_t kShortTurns = 2;

  // What a wait is for: exclusive mode, shared mode, or else the slot with that number. A wait for a slot reserves the
  // whole lock, so that the slot becomes free.
  static constexpr uint32_t kExclusive = UINT32_MAX, kShared = kExclusive - 1;

  explicit LockWaits(uint32_t loop) : loop_(loop) {}

  bool empty() const { return waits_.empty(); }
  // False if all waits are for long holds, whose end wakes the loop.
  bool NeedsPolling() const;

  // `locks` are in the order in which they are taken. The loop has released those that it got.
  // `after_script`: the work also waits for the end of the loop's script.
  LoopSet OnFailure(std::span<ShardLock* const> locks, int64_t now, bool after_script = false,
                    uint32_t goal = kExclusive);
  void OnTaken(const ShardLock& lock, bool in_script = false);
  // The loop has got shared mode or a slot.
  void OnShared(const ShardLock& lock, uint32_t goal, LoopSet* wake);

  // All work that was put aside is retried between these two.
  void BeginRound();
  LoopSet EndRound(int64_t now);
  LoopSet Clear();

 private:
  enum class Reserved : uint8_t { kNo, kYes, kBehindLongHold };
  struct Need {
    ShardLock* lock;
    Reserved reserved = Reserved::kNo;
  };
  struct Wait {
    absl::InlinedVector<Need, 4> needs;
    uint32_t goal = kExclusive;
    uint64_t ticket = 0;
    int64_t failing_since = 0;  // the first failure after the last turn; 0: none
    int64_t failed_at = 0;      // 0: the last attempt succeeded
    uint32_t turns = 0;         // successes with a reservation
    bool quiet = false;         // no failure since the round began
    bool after_script = false;  // see OnFailure
  };

  static bool BehindLongHold(const Wait& wait);
  // The loop is in the middle of a script that holds one of the locks.
  bool BehindOwnScript(const Wait& wait) const;
  LoopSet OnSuccess(Wait& wait);
  LoopSet ReserveOnlyLongHolds(Wait& wait);
  LoopSet Set(const Wait& wait, Need& need, Reserved reserved) const;
  LoopSet Cancel(Wait& wait) const;

  const uint32_t loop_;
  std::vector<Wait> waits_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LOCK_WAITS_H_
