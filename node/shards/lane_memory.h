// Enforces maxmemory for the writes that one loop runs under slot locks. The loop's thread.
//
// Far from the limit, each lane only publishes its usage from time to time. Near the limit, the loop checks the node's
// usage whenever it enters shared mode, and allows itself a part of the free memory. In a full cache it evicts for its
// own writes, from all storage shards. Refusals, waits and a large excess are left to MemoryLimit and the exclusive
// lock.
//
// A loop that evicts leaves the memory that other loops have just freed to them. Each loop then reuses what it frees,
// through the allocator's thread cache. Otherwise the data would move between the loops' arenas, and fragment them.
#ifndef SKEIN_NODE_SHARDS_LANE_MEMORY_H_
#define SKEIN_NODE_SHARDS_LANE_MEMORY_H_

#include <cstdint>

#include "node/shards/eviction_plan.h"
#include "node/shards/memory_limit.h"
#include "node/shards/shard_lane.h"

namespace skein::node {

class LaneMemory {
 public:
  LaneMemory(EventLoop* loop, ShardLocks* locks, HomeShards* home, MemoryLimit* limit)
      : loop_(*loop), shards_(locks->shards()), locks_(locks->shared()), home_(*home), limit_(*limit) {}

  // Returns false if the write needs the exclusive lock. It may evict, which releases the loop's slots and enters other
  // shards.
  bool BeforeWrite(ShardLane& lane) { return loop_.config().maxmemory == 0 || Admit(lane); }
  void AfterWrite(ShardLane& lane) {
    if (loop_.config().maxmemory != 0) Charge(lane);
  }

 private:
  bool Admit(ShardLane& lane);
  void Charge(ShardLane& lane);
  bool RenewAllowance(const ShardHost& written);
  // Evicts if the loop has used up what it has freed. Returns how much of that it may still use.
  uint64_t RenewCredit(uint64_t spare, uint64_t free);
  // These return the bytes that they have freed.
  uint64_t Evict(uint64_t bytes);
  uint64_t TryEvict(uint64_t bytes);
  uint64_t EvictFrom(ShardLane& lane, uint64_t bytes);

  EventLoop& loop_;
  ShardSet& shards_;
  SharedLocks& locks_;
  HomeShards& home_;
  MemoryLimit& limit_;
  EvictionPlan plan_;
  int64_t allowance_ = 0;           // by how much the data may grow before the next check
  uint64_t allowed_in_period_ = 0;  // see SharedLocks::periods
  int64_t growth_before_write_ = 0;
  int64_t credit_ = 0;  // what the loop has evicted for its own writes, less what they have added
  int64_t evicting_until_ms_ = 0;
  bool wrote_large_value_ = false;  // since the last check
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_LANE_MEMORY_H_
