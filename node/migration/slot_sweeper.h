// Deletes the keys of slots that this primary has lost to another replica group. No client can reach them, and they
// would reappear if the slot returned. Runs on the loop's thread.
//
// Deletion is delayed while the slot is marked as migrating or its new owner is down, and then for a node timeout,
// because redis-cli --cluster fix assigns a new owner before it moves the old owner's keys.
#ifndef SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_
#define SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_

#include <cstdint>
#include <map>
#include <optional>

#include "bus/api/topology.h"
#include "node/migration/migration_parts.h"

namespace skein::node {

class SlotSweeper {
 public:
  explicit SlotSweeper(const MigrationParts* parts) : loop_(parts->loop), locks_(parts->locks), home_(parts->home) {}

  // Call with the home shards locked when the topology has changed. `before` is the previous one, or null.
  void OnTopology(const bus::Topology* before);
  // Call when the loop's storage shards have been replaced.
  void Reset();
  // At the end of a batch: deletes some keys, and wakes the loop if there are more.
  void Advance() {
    if (!lost_.empty()) Slice();
  }

 private:
  ShardHost& HostOf(uint16_t slot) const { return locks_->shards().OfSlot(slot); }
  // Chooses a slot whose delay has passed.
  void BeginNext();
  void Slice();
  // Deletes some keys of the slot as one record. False: there were none.
  bool DeleteSome(uint16_t slot);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  std::map<uint16_t, int64_t> lost_;  // by slot: when to delete its keys (CLOCK_MONOTONIC)
  int64_t next_ms_ = 0;               // no slot is due before this time
  std::optional<uint16_t> begun_;     // the one that is being emptied
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_
