// The writes that must wait on one storage shard: those that could change a key that is being migrated, or add a key to
// a slot that is being reassigned. They wait as they do for a full log buffer, so call Loops::NotifyProgress after
// releasing a hold. Guarded by the shard's lock.
#ifndef SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
#define SKEIN_NODE_SHARDS_WRITE_HOLDS_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "bus/api/topology.h"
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

  // ---- The slots that a governed shard migrates key by key (node/migration/KEY_BY_KEY.md).
  struct OpenSlot {
    uint16_t slot;
    uint64_t session;       // see bus::SlotMove
    bool doubtful;          // the target may have copies of keys that are here, so writes are held
    bool recalled = false;  // reads are held too
    bool settling = false;  // a thread is working on these two
    bool overdue = false;   // commands are refused instead of held

    bool unsettled() const { return doubtful || recalled; }
  };
  // Call with each topology. This is storage shard `shard` of `shards`.
  void FollowMoves(const std::vector<bus::SlotMove>& migrating, uint32_t shard, uint32_t shards);
  std::span<OpenSlot> open_slots() { return open_; }
  // Null if that session has ended.
  OpenSlot* FindOpen(uint16_t slot, uint64_t session);
  // Does nothing if that session has ended.
  void SetDoubt(uint16_t slot, uint64_t session, bool doubtful);
  // Whether `work` is held for an overdue slot.
  bool IsOverdue(const ShardWork& work) const;

 private:
  bool Concerns(const ShardWork& work) const;
  void Update();

  bool any_ = false;
  std::unordered_set<std::string_view> names_;
  std::vector<uint16_t> slots_;  // one for each CLUSTER SETSLOT under way
  std::shared_ptr<const storage::SlotSet> frozen_;
  std::vector<OpenSlot> open_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
