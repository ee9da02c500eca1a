// The background work on a loop's home shards: active expiry, freeing and defragmenting memory, time records and
// snapshots. A shard whose lock is unavailable is skipped. The loop's thread.
#ifndef SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_
#define SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_

#include <cstdint>
#include <vector>

#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"
#include "node/shards/active_defrag.h"
#include "node/shards/home_shards.h"
#include "node/shards/shard_locks.h"
#include "node/shards/snapshot_slicer.h"

namespace skein::node {

class ShardUpkeep {
 public:
  ShardUpkeep(EventLoop* loop, ShardLocks* locks, HomeShards* home)
      : loop_(loop), locks_(locks), home_(home), slicer_(loop, locks), defrag_(loop, locks, home), timer_(loop, [this] {
          ExpireSlice();
        }) {}

  void Tick();
  // `executed`: the loop has run commands in this turn.
  void EndOfTurn(bool executed) {
    slicer_.Work(home_->hosts(), executed);
    defrag_.EndOfTurn();
  }
  // Whether work is pending, so that the loop will not sleep.
  bool busy() const { return slicer_.busy(); }
  void Stop() { slicer_.Close(); }

 private:
  void ExpireSlice();
  // Expires some keys of home shard `i`. Returns false if the shard has nothing to do, or cannot do it now.
  bool ExpireStep(size_t i);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  SnapshotSlicer slicer_;
  ActiveDefrag defrag_;
  Timer timer_;
  std::vector<bool> expiry_due_;  // for each home shard: active expiry has not finished since the last tick
  uint32_t expire_next_ = 0;
  int64_t timed_ms_ = 0;  // when time records were last written
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_
