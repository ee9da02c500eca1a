// Room for what is written, where maxmemory is set. One for each loop; what they share is in the shards.
//
// The limit is the node's. Each shard's use is published, and whoever looks at the sum lets the shard that it holds
// grow by a part of what is free: until then nobody looks again. Near the limit every write looks before it runs, and
// publishes afterwards.
//
// Past the limit, eviction runs in rounds. A round divides the excess among the shards in proportion to what they hold.
// A shard's home loop and its writers evict its quota, one time slice in each turn. The next round begins only when all
// have finished, so a busy shard does not lose its keys in place of an idle one.
#ifndef SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_
#define SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_

#include <cstdint>

#include "node/runtime/event_loop.h"
#include "node/shards/home_shards.h"
#include "node/shards/shard_locks.h"

namespace skein::node {

class MemoryLimit {
 public:
  MemoryLimit(EventLoop* loop, ShardLocks* locks, HomeShards* home)
      : loop_(loop), locks_(locks), shards_(locks->shards()), home_(home) {}

  // ---- With the shard's lock
  static void Publish(ShardHost& host);
  // Whether a command may run that needs memory. Outside of a bracket.
  bool HasRoom(ShardHost& host) { return HasSpareRoom(host) || MakeRoom(host); }
  // Whether that is so without a look at the other shards.
  bool HasSpareRoom(ShardHost& host) const {
    if (loop_->config().maxmemory == 0) return true;
    return host.shard()->entry_bytes() <= host.state().room_until && !shards_.short_of_memory();
  }

  // ---- Without it
  // Whether the node is above its limit with nothing to evict, as far as it has been published.
  bool Exhausted() const;
  void Tick();
  // Once in each turn of the loop: continues eviction.
  void OnTurn();

 private:
  // Keeps the node below the limit as far as this shard can. False: there is no room.
  bool MakeRoom(ShardHost& host);
  void Tend(ShardHost& host);
  // Counts the time that the node spends above its limit, from one tick to the next.
  void TimeExcess();
  uint64_t UsedByAll() const;
  // Bytes of the shards that have keys to evict.
  uint64_t EvictableByAll() const;
  // Divides the excess among the shards, unless one of them has not finished the previous round.
  void BeginRound();
  void DivideExcess();
  void LeaveRound(ShardHost& host);
  // Evicts about `bytes`, for one time slice at most. Returns how many went.
  uint64_t Evict(ShardHost& host, uint64_t bytes);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  ShardSet& shards_;
  HomeShards* const home_;
  int64_t spent_nanos_ = 0;   // on eviction in this turn
  int64_t seen_over_ms_ = 0;  // the last tick, if the node was above its limit then
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_MEMORY_LIMIT_H_
