// Deletes the keys of slots that this primary has lost to another replica group. No client can reach them, and they
// would reappear if the slot returned. Runs on the loop's thread.
//
// Deletion is delayed while the slot is marked as migrating or its new owner is down, and then for a node timeout,
// because redis-cli --cluster fix assigns a new owner before it moves the old owner's keys. No key is deleted before
// it is in a file (lost_keys.h).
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

  // Call with the home shards locked when the topology has changed. `before` is the previous one, or null.
  void OnTopology(const bus::Topology* before);
  // Before an atomic import of `slots`, with the home shards locked: sweeps them without the node timeout, whenever
  // they were lost. Unavailable while keys remain.
  absl::Status Vacate(const bus::SlotSet& slots);
  // Call when the loop's storage shards have been replaced.
  void Reset();
  // At the end of a batch: deletes some keys, and wakes the loop if there are more.
  void Advance() {
    if (!lost_.empty()) Slice();
  }

 private:
  struct LostSlot {
    static constexpr int64_t kNever = INT64_MAX;
    enum Stage : uint8_t { kUnsaved, kSaving, kSaved } stage = kUnsaved;
    int64_t due_ms = kNever;  // CLOCK_MONOTONIC
  };

  ShardHost& HostOf(uint16_t slot) const { return locks_->shards().OfSlot(slot); }
  bool IsStray(uint16_t slot) const { return home_->routing().IsStray(slot); }
  // False for the slots of other loops.
  bool HasKeys(uint16_t slot) const;
  // Makes these lost slots due by `due_ms`, unless the discard policy keeps their keys.
  void Schedule(const bus::SlotSet& slots, int64_t due_ms);
  // Chooses a saved slot whose delay has passed. If there is none, saves those whose delay has passed.
  void BeginNext();
  void BeginSave(const bus::SlotSet& slots);
  void OnSaved(const absl::Status& status);
  void Slice();
  // Deletes some keys of the slot as one record. False: there were none.
  bool DeleteSome(uint16_t slot);

  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  const Save save_;
  std::map<uint16_t, LostSlot> lost_;
  int64_t next_ms_ = 0;            // no slot is due before this time
  std::optional<uint16_t> begun_;  // the one that is being emptied
  int64_t next_save_ms_ = 0;       // kNever while a save is running
  uint32_t failed_saves_ = 0;      // in a row
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_SWEEPER_H_
