// Slices of running snapshots, between a loop's batches of commands (storage/shard/snapshot.h). The loop's thread.
#ifndef SKEIN_NODE_SHARDS_SNAPSHOT_SLICER_H_
#define SKEIN_NODE_SHARDS_SNAPSHOT_SLICER_H_

#include <uv.h>

#include <cstdint>
#include <vector>

#include "node/runtime/event_loop.h"
#include "node/shards/shard_host.h"
#include "node/shards/shard_locks.h"
#include "node/shards/slice_pace.h"
#include "storage/shard/snapshot.h"

namespace skein::node {

class SnapshotSlicer {
 public:
  SnapshotSlicer(EventLoop* loop, ShardLocks* locks);

  // Call it after each loop iteration. `executed`: the iteration ran commands.
  void Work(const std::vector<ShardHost*>& hosts, bool executed);
  // Whether work is pending, so that the loop will not sleep.
  bool busy() const { return uv_is_active(reinterpret_cast<const uv_handle_t*>(&idle_)) != 0; }
  // Call it before the event loop stops. This object must outlive the loop.
  void Close();

 private:
  // Works until `begin` + `length`; false if no shard has anything to do now.
  bool Slice(const std::vector<ShardHost*>& hosts, int64_t begin, int64_t length);
  storage::SnapshotStep Step(ShardHost& host);
  void Pause();

  EventLoop* const loop_;
  ShardLocks* const locks_;
  uv_idle_t idle_;
  uv_timer_t timer_;
  SlicePace pace_;
  uint32_t next_ = 0;   // the shard whose turn is next
  bool armed_ = false;  // one of the libuv handles may be active
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SNAPSHOT_SLICER_H_
