// Deletes the keys of slots that this primary has lost to another replica group. No client can reach them, and they
// would reappear if the slot returned. Runs on the loop's thread.
//
// Deletion is delayed while the slot is marked as migrating or its new owner is down, and then for a node timeout,
// because redis-cli --cluster fix assigns a new owner before it moves the old owner's keys. No key is deleted or
// evicted before it is in a file (lost_keys.h). A node that needs the memory therefore writes the file without delay.
#ifndef SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_
#define SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "bus/state/slots.h"
#include "node/migration/migration_parts.h"

namespace skein::node {

class SlotSweeper {
 public:
  // Runs WriteLostKeys in the background. `done` is called once, on any thread.
  using Save = std::function<void(const bus::SlotSet& slots, std::function<void(const absl::Status&)> done)>;

  SlotSweeper(const MigrationParts* parts, Save save)
      : loop_(parts->loop), locks_(parts->locks), home_(parts->home), save_(std::move(save)) {}

  // Call with the home shards locked when the topology or role has changed. `before` is the previous topology, or null.
  void OnGateChanged(const bus::Topology* before);
  // Call before an atomic import of `slots`, with the home shards locked. Sweeps the slots without waiting for the node
  // timeout, no matter when they were lost. Returns Unavailable while keys remain.
  absl::Status Vacate(const bus::SlotSet& slots);
  // Call without locks when the loop's storage shards have been replaced.
  void Reset();
  // At the end of a batch: deletes some keys, and wakes the loop if there are more.
  void Advance() {
    if (!lost_.empty()) Slice();
  }

 private:
  struct LostSlot {
    static constexpr int64_t kNever = INT64_MAX;
    enum Stage : uint8_t { kUnsaved, kSaving, kSaved } stage = kUnsaved;
    // False if the keys may belong to an interrupted resharding, because this loop has not seen the slot being lost.
    bool to_delete = false;
    int64_t due_ms = kNever;  // CLOCK_MONOTONIC
  };

  ShardHost& HostOf(uint16_t slot) const { return locks_->shards().OfSlot(slot); }
  bool IsStray(uint16_t slot) const { return home_->routing().IsStray(slot); }
  // False for the slots of other loops.
  bool HasKeys(uint16_t slot) const;
  // Brings `lost_` up to date on a primary. The home shards are locked.
  void Update(const bus::Topology* before);
  // Adds the stray slots that have keys to `lost_`. The home shards are locked.
  void FindLostSlots();
  // Tells a locked storage shard which of its slots eviction must spare.
  void Protect(ShardHost& host) const;
  // Lets eviction take the keys that have been saved.
  void ReleaseSaved();
  // Whether the stray slot's owner is a member of this node's shard.
  bool StaysInShard(uint16_t slot) const;
  // Makes these lost slots due by `due_ms`, unless the discard policy keeps their keys.
  void Schedule(const bus::SlotSet& slots, int64_t due_ms);
  // Chooses a saved slot whose delay has passed. If there is none, saves those whose delay has passed.
  void BeginNext();
  // Saves the unsaved slots if eviction may need their memory.
  void SaveForEviction();
  void BeginSave(const bus::SlotSet& slots);
  void OnSaved(const absl::Status& status);
  void Slice();
  // Deletes some keys of the slot in one log record. Returns false if the slot had no keys.
  bool DeleteSome(uint16_t slot);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  const Save save_;
  std::map<uint16_t, LostSlot> lost_;
  int64_t next_ms_ = 0;            // no slot is due before this time
  std::optional<uint16_t> begun_;  // the slot that is being emptied
  int64_t next_save_ms_ = 0;       // kNever while a save is running
  uint32_t failed_saves_ = 0;      // in a row
  bool may_have_unsaved_ = false;  // SaveForEviction has not looked since the last change
  bool newly_saved_ = false;       // the storage shards still protect slots that have been saved
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_
