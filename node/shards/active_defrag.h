// Active defragmentation of a loop's home shards. Only the loop's thread may use it.
//
// A pass visits all keys in slices, with a share of the CPU time that grows with the fragmentation. A slab is free only
// when the last of its allocations has moved, so most memory returns late in a pass. When fragmentation takes resident
// memory beyond maxmemory, writes are therefore paced: they may allocate a fixed part of maxmemory per pass, in
// proportion to its progress, and wait while they are ahead. Reads never wait for more than one slice, and small
// writes have a budget of their own (node/shards/small_write_budget.h).
#ifndef SKEIN_NODE_SHARDS_ACTIVE_DEFRAG_H_
#define SKEIN_NODE_SHARDS_ACTIVE_DEFRAG_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "node/config/config.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"
#include "node/shards/home_shards.h"
#include "node/shards/memory_monitor.h"
#include "node/shards/shard_locks.h"
#include "storage/keyspace/defragmenter.h"

namespace skein::node {

struct DefragDemand {
  uint32_t cpu_percent = 0;  // 0: no pass is needed
  bool paces_writes = false;
};
DefragDemand DefragDemandOf(const Config& config, uint64_t allocated, uint64_t fragmented);

class ActiveDefrag {
 public:
  ActiveDefrag(EventLoop* loop, ShardLocks* locks, HomeShards* home)
      : loop_(loop), locks_(locks), home_(home), monitor_(&locks->shards().memory_monitor()), timer_(loop, [this] {
          Work();
        }) {}

  void Tick();
  void EndOfTurn();

 private:
  struct ShardPass {
    storage::Defragmenter defragmenter;
    std::optional<uint64_t> allocated_bytes;  // the bytes that writes had allocated at the last check
    bool done = false, held = false;
  };
  struct Pass {
    std::vector<ShardPass> shards;  // for each home shard
    uint32_t cpu_percent = 0;       // the highest so far
    uint64_t data_bytes = 0, moved_bytes = 0;
    bool skipped_shard = false;
    double credit = 0;  // the bytes that writes may still allocate
    int64_t timed_ms = 0, next_slice_nanos = 0;
  };

  void ReportActivity();
  void Work();
  void BeginPass();
  void EndPass();
  // Returns the time at which the slice ended.
  int64_t RunSlice(int64_t deadline_nanos);
  void Step(ShardPass& pass, storage::Shard& shard, int64_t deadline_nanos);
  // Charges recent writes to the credit, and holds or releases further ones. Returns whether any are held.
  bool PaceWrites(bool paces);
  // The bytes that paced writes to the home shards may allocate during one pass.
  double Allowance() const;

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  MemoryMonitor* const monitor_;
  Timer timer_;
  std::optional<Pass> pass_;
  uint64_t next_measurement_ = 1;  // the first measurement that may start a pass
  uint64_t immovable_ = 0;         // fragmentation that the last pass could not reduce
  uint64_t checked_at_ = 0;        // AllocatedByThread, at the last MemoryMonitor::Check
  // The counters of the loop at the last MemoryMonitor::NoteActivity.
  uint64_t noted_commands_ = 0, noted_turnover_ = 0, noted_config_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_ACTIVE_DEFRAG_H_
