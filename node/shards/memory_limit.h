// Enforces maxmemory. Each loop has one instance; their shared state is in the shards.
//
// The limit is for the entire node. Each shard publishes its usage. A loop that checks the sum allows its locked shard
// to grow by a part of the free memory before the next check. Near the limit, every write checks before it runs, and
// publishes afterwards.
//
// Past the limit, eviction runs in rounds. A round divides the excess among the shards (node/shards/eviction_plan.h).
// A shard's home loop and its writers evict its quota, one time slice in each turn. The next round begins only when all
// have finished, so a busy shard does not lose its keys in place of an idle one. While the rounds are behind, a shard
// also evicts as much as it grows. If it cannot, its writes wait, and so do large writes to any shard.
//
// Writes under slot locks use LaneMemory, and come here only if it cannot decide.
//
// Without slot locks, a batch of writes holds the locks of nearly all shards, while eviction needs only one. As long as
// rounds follow each other without a pause, loops therefore begin them slightly early, and evict for their home shards
// between batches.
//
// Transient memory (node/api/memory_account.h) never causes eviction or an error. Each kind may take its own limit, and
// together they may take what is free of maxmemory. Beyond that, writes wait. None of it needs a write to be freed.
#ifndef SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_
#define SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_

#include <cstdint>
#include <vector>

#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"
#include "node/shards/eviction_plan.h"
#include "node/shards/home_shards.h"
#include "node/shards/shard_locks.h"
#include "node/shards/shard_work.h"
#include "node/shards/small_write_budget.h"
#include "storage/shard/eviction.h"

namespace skein::node {

class MemoryLimit {
 public:
  // All shards together grow by at most this part of the limit before they publish their usage.
  static constexpr uint64_t kUnseen = 64;

  MemoryLimit(EventLoop* loop, ShardLocks* locks, HomeShards* home)
      : loop_(loop),
        locks_(locks),
        shards_(locks->shards()),
        home_(home),
        retry_(loop, [loop] { loop->NotifyProgress(); }),
        rest_(loop, [loop] { loop->Wake(); }) {}

  // ---- With the shard's lock
  static void Publish(ShardHost& host);
  // For each home shard, once in every tick.
  void Tick(ShardHost& host);
  // Whether a command that needs memory may run. May evict, so do not call it between Shard::Begin and End.
  bool HasRoom(ShardHost& host) { return HasSpareRoom(host) || MakeRoom(host); }
  // Whether the shard is within its allowance, so that the other shards need not be checked.
  bool HasSpareRoom(ShardHost& host) const {
    if (loop_->config().maxmemory == 0) return true;
    const ShardHost::State& state = host.state();
    const uint64_t bytes = host.shard()->entry_bytes();
    return !shards_.short_of_memory() && bytes >= state.room_from && bytes <= state.room_until &&
           host.end() <= state.room_until_lsn &&
           host.shard()->keyspace().allocated_bytes() <= state.room_until_allocated;
  }

  // Whether transient memory is beyond its bounds.
  bool AwaitsFreeing(ShardHost& host) { return FindOverflow(host) != Overflow::kNone; }
  // Whether a write has to wait for that, for eviction or for defragmentation. EventLoop::NotifyProgress follows.
  bool HoldsWrite(const ShardWork& work, ShardHost& host);
  // Call it after each write, following Shard::End.
  void AfterWrite(ShardHost& host) {
    if (loop_->config().maxmemory != 0) AccountForWrite(host);
  }

  // Replaces the calls above for a run of small writes. A full cache then checks the limit once for several writes, as
  // long as they fit into the memory that the last eviction freed. The loop must keep its locks while this exists.
  class RunAllowance {
   public:
    explicit RunAllowance(MemoryLimit* limit) : limit_(limit->loop_->config().maxmemory != 0 ? limit : nullptr) {}
    ~RunAllowance() { Settle(); }
    RunAllowance(const RunAllowance&) = delete;
    RunAllowance& operator=(const RunAllowance&) = delete;

    // False: the write needs HoldsWrite and HasRoom.
    bool BeforeWrite(ShardHost& host) { return limit_ == nullptr || Admit(host); }
    void AfterWrite(ShardHost& host) {
      if (limit_ != nullptr) Charge(host);
    }

   private:
    bool Admit(ShardHost& host);
    void Charge(ShardHost& host);
    // Publishes the writes that `left_` has admitted.
    void Settle();

    MemoryLimit* const limit_;  // null if maxmemory is not set
    uint64_t left_ = 0;         // bytes by which the data may change before the next check
    uint64_t before_ = 0;       // the shard's entry bytes
  };

  // ---- Without the shard's lock
  // Whether the node is above its limit with nothing to evict, as far as it has been published.
  bool Exhausted() const;
  // Whether a maxmemory that is derived from the container's limit has been exceeded so far that nothing more fits.
  bool OutgrowsContainer() const;
  // Whether the work can add data although maxmemory does not refuse it.
  static bool MayAddData(const ShardWork& work);
  // Whether counted and transient memory together are near the limit.
  bool NearLimit() const;
  bool HasTransientOverflow(const ShardHost& written) const { return PublishedOverflow(written) != Overflow::kNone; }
  void Tick();
  // Before a batch of so many commands.
  void BeforeBatch(size_t commands) {
    if (commands >= kLargeBatch && shards_.short_of_memory()) EvictAhead();
  }
  // Once in each turn of the loop: continues eviction.
  void OnTurn();

 private:
  static constexpr size_t kLargeBatch = 32;

  enum class Overflow : uint8_t { kNone, kDeletedData, kAofBuffer };

  Overflow FindOverflow(ShardHost& host);
  Overflow PublishedOverflow(const ShardHost& written) const;
  // Publishes the shards' usage again, because transient memory shrinks without any write.
  void RefreshAll();
  // Keeps the node below the limit as far as this shard can. False: there is no room.
  bool MakeRoom(ShardHost& host);
  // Lets the shard and its log change by a small part of the limit before a write publishes them again.
  void GrantRoom(ShardHost& host);
  void Tend(ShardHost& host);
  void AccountForWrite(ShardHost& host);
  // Evicts as needed, and returns the locked shards' part of the free memory. 0: writes must be checked one by one.
  uint64_t MakeHeadroom(ShardHost& host);
  // Whether eviction is too far behind for a request of this size.
  bool EvictionLags(ShardHost& host, uint64_t request_bytes);
  // Counts the time that the node spends above its limit, from one tick to the next.
  void TimeExcess();
  uint64_t UsedByAll() const { return shards_.counted_bytes(); }
  // Samples the shard's keys, and evicts none.
  void Survey(ShardHost& host);
  // Samples again: even a shard without a quota must report when its keys become better candidates for eviction.
  void RenewSurvey(ShardHost& host);
  void PublishSurvey(ShardHost& host, bool may_evict);
  // Evicts for what the shard has grown while the rounds are behind by `excess`.
  void PayForGrowth(ShardHost& host, uint64_t grown, uint64_t excess);
  // Divides the excess over the limit less `lead` among the shards, unless one has not finished the previous round.
  void BeginRound(uint64_t lead = 0);
  void DivideExcess(uint64_t lead);
  // How far below the limit a round may begin.
  uint64_t Lead() const;
  void EvictAhead();
  // Continues the shard's part of the round. Returns whether that has ended.
  bool EvictQuota(ShardHost& host);
  // Ensures that a loop evicts the shard's quota.
  void WakeFor(ShardHost& host);
  void LeaveRound(ShardHost& host);
  // Evicts about `bytes`, for one time slice at most.
  storage::Evicted Evict(ShardHost& host, uint64_t bytes);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  ShardSet& shards_;
  HomeShards* const home_;
  Timer retry_;  // for writes and slices that wait
  Timer rest_;   // runs between two time slices while no write needs eviction
  SmallWriteBudget small_writes_;
  EvictionPlan plan_;
  bool helps_all_shards_ = false;  // the next iteration also evicts for the home shards of other loops
  bool refresh_due_ = false;       // see RefreshAll
  int64_t spent_nanos_ = 0;        // on eviction in this turn
  int64_t ahead_until_ms_ = 0;     // the cache counts as overflowing until then
  int64_t seen_over_ms_ = 0;       // the last tick, if the node was above its limit then
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_
