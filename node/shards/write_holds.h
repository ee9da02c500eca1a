// The writes that must wait on one storage shard: those that could change a key that is being migrated, or add a key to
// a slot that is being reassigned. They wait as they do for a full log buffer, so call Loops::NotifyProgress after
// releasing a hold. Guarded by the shard's lock.
#ifndef SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
#define SKEIN_NODE_SHARDS_WRITE_HOLDS_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "node/shards/shard_work.h"
#include "storage/shard/shard.h"

namespace skein::node {

// FLUSHALL, FLUSHDB and SWAPDB.
bool ChangesAllSlots(const CommandSpec& spec);

class WriteHolds {
 public:
  bool any() const { return any_; }
  bool Holds(const ShardWork& work) const { return any_ && Concerns(work); }

  // Holds writes to these keys in all databases. An empty set releases them; the views must stay valid until then.
  void SetKeys(std::unordered_set<std::string_view> names);
  // For the end of an atomic migration: holds reads of these slots too, and flushes. Null releases them.
  void Freeze(std::shared_ptr<const storage::SlotSet> slots);
  const storage::SlotSet* frozen() const { return frozen_.get(); }
  void HoldSlot(uint16_t slot);
  void ReleaseSlot(uint16_t slot);

 private:
  bool Concerns(const ShardWork& work) const;
  void Update() { any_ = !names_.empty() || !slots_.empty() || frozen_ != nullptr; }

  bool any_ = false;
  std::unordered_set<std::string_view> names_;
  std::vector<uint16_t> slots_;  // one for each CLUSTER SETSLOT under way
  std::shared_ptr<const storage::SlotSet> frozen_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
