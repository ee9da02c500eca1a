// One thread's access to a storage shard that other threads are using in other slots.
//
// Commands get a view: a Shard with the owner's tables, but with its own clock, counters, observers and record buffer.
// It supports whatever works on single keys, as well as eviction and the expiration of keys. The owner's listeners, key
// observer and running export do not see these changes, so the caller must keep to keys that are of no interest to
// them.
#ifndef SKEIN_STORAGE_SHARD_LANE_H_
#define SKEIN_STORAGE_SHARD_LANE_H_

#include "storage/keyspace/keyspace_lane.h"
#include "storage/log/staged_log.h"
#include "storage/shard/shard.h"

namespace skein::storage {

class Lane {
 public:
  // See KeyspaceLane for `slots`. No thread may have exclusive access to `owner` during this call.
  Lane(Shard* owner, HeldSlots* slots);

  // Copies the owner's settings if they may have changed. Call it before the first use after a Merge.
  void Refresh() {
    if (outdated_) CopySettings();
  }
  Shard& view() { return view_; }
  KeyspaceLane& keyspace() { return keyspace_; }
  // The slots of these records must stay locked until the records are in the owner's log.
  StagedLog& staged() { return staged_; }

  // Adds the lane's counts to the owner's. Whoever gets exclusive access must first merge all lanes.
  void Merge();

 private:
  void CopySettings();

  Shard& owner_;
  bool outdated_ = true;
  KeyspaceLane keyspace_;
  StagedLog staged_;
  Shard view_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_LANE_H_
