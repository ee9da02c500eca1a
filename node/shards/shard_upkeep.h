// The background work on a loop's home shards: active expiry, freeing and defragmenting memory, time records and
// snapshots. A shard whose lock is unavailable is tried again later. The loop's thread.
#ifndef SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_
#define SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_

#include <cstdint>
#include <functional>
#include <utility>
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
  // `on_tick` does the periodic work of other components on a shard, so that all of it takes the lock only once.
  ShardUpkeep(EventLoop* loop, ShardLocks* locks, HomeShards* home, std::function<void(ShardHost&)> on_tick)
      : loop_(loop),
        locks_(locks),
        home_(home),
        on_tick_(std::move(on_tick)),
        slicer_(loop, locks),
        defrag_(loop, locks, home),
        timer_(loop, [this] { ExpireSlice(); }) {}

  void Tick();
  // A lock that the work has been waiting for may be free.
  void OnProgress() {
    if (std::exchange(awaits_lock_, false) && !loop_->stopped()) DoDueWork();
  }
  // `executed`: the loop has run commands in this turn.
  void EndOfTurn(bool executed) {
    slicer_.Work(home_->hosts(), executed);
    defrag_.EndOfTurn();
  }
  // Whether work is pending, so that the loop will not sleep.
  bool busy() const { return slicer_.busy(); }
  void Stop() { slicer_.Close(); }

 private:
  // The active expiry of one home shard since the last tick.
  struct Expiry {
    bool due = false;
    // While only whole keys are left, the steps run under slot locks, until so many in a row have found their slots
    // taken.
    uint32_t shared_tries = 0;
  };

  void DoDueWork();
  void TickShard(ShardHost& host);
  void ExpireSlice();
  // Expires some keys of home shard `i`. Returns false if the shard has nothing to do, or cannot do it now.
  bool ExpireStep(size_t i);
  // Returns false if the step needs the exclusive lock.
  bool ExpireInLane(ShardHost& host, Expiry* expiry);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  const std::function<void(ShardHost&)> on_tick_;
  SnapshotSlicer slicer_;
  ActiveDefrag defrag_;
  Timer timer_;
  std::vector<Expiry> expiry_;
  std::vector<bool> tick_due_;  // for each home shard
  bool time_record_due_ = false;
  bool awaits_lock_ = false;
  uint32_t expire_next_ = 0;
  int64_t timed_ms_ = 0;  // when time records were last written
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_UPKEEP_H_
