// What a loop's shards use of maxmemory, and the room that is made there (see memory_share.cc).
#ifndef SKEIN_NODE_SHARDS_MEMORY_SHARE_H_
#define SKEIN_NODE_SHARDS_MEMORY_SHARE_H_

#include <atomic>
#include <cstdint>

namespace skein::node {

class LoopImpl;
struct ShardHost;

class MemoryShare {
 public:
  explicit MemoryShare(LoopImpl* loop) : loop_(loop) {}

  // ---- Any thread
  // Bytes of values, tables and log tails of the loop's shards, as last published.
  uint64_t used() const { return used_.load(std::memory_order_relaxed); }

  // ---- The loop
  // What its shards use, for all loops to add up.
  void Publish();
  // Whether a command may run that needs memory. `host`: where it runs; null: it is not known yet.
  bool HasRoom(const ShardHost* host);
  void Tick();
  // Once in each turn of the loop: continues eviction.
  void OnTurn() {
    if (in_round()) Tick();
    spent_nanos_ = 0;
  }

 private:
  // Keeps the node below the limit as far as this loop's shards can. False: there is no room.
  bool MakeRoom();
  uint64_t UsedByAll() const;
  uint64_t EntryBytes() const;
  // Bytes of the loops that have keys to evict.
  uint64_t EvictableByAll() const;
  // Divides `bytes` among the loops, unless one of them has not finished the previous round.
  void BeginRound(uint64_t bytes);
  void LeaveRound();
  bool in_round() const { return quota_.load(std::memory_order_acquire) != 0; }
  // Evicts about `bytes`, for one time slice at most. Returns how many went.
  uint64_t Evict(uint64_t bytes);
  void Grant();

  LoopImpl* const loop_;
  std::atomic<uint64_t> used_{0};
  std::atomic<bool> may_evict_{true};  // false: at the last try there was nothing
  std::atomic<uint64_t> quota_{0};     // bytes to evict in this round; any loop sets it if 0, this one clears it
  uint64_t evicted_ = 0;               // towards the quota; what exceeds it counts for the next round
  uint64_t entry_bytes_ = 0;           // at the end of the last MakeRoom
  int64_t spent_nanos_ = 0;            // on eviction in this turn
  uint64_t draws_ = 0;                 // of a shard to evict from
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_MEMORY_SHARE_H_
