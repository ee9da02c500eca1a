// The writes that must wait on a loop: those that could change a key in flight, or put a key into a slot that is being
// given away. They wait as writes do that find no room in the log. The loop's thread.
#ifndef SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
#define SKEIN_NODE_SHARDS_WRITE_HOLDS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "node/api/loop.h"
#include "node/shards/shard_work.h"

namespace skein::node {

class LoopImpl;

class WriteHolds {
 public:
  explicit WriteHolds(LoopImpl* loop) : loop_(loop) {}

  bool Holds(const ShardWork& work, uint32_t shard) const { return any_ && Concerns(work, shard); }
  // For work that has no place to wait for room: calls `run` as soon as the work is not held. A client has at most one.
  void RunWhenFree(std::shared_ptr<const KeptWork> kept, uint32_t shard, std::function<void(LoopImpl&)> run);

  // Holds these names, in all databases. The views live until ReleaseKeys.
  void HoldKeys(uint32_t shard, std::unordered_set<std::string_view> names);
  void ReleaseKeys();
  // For the end of an atomic migration: holds reads of these slots too. Null releases them.
  void Freeze(std::shared_ptr<const storage::SlotSet> slots);
  // See Loop::CountToGiveAway. The slot may be that of another loop.
  void CountAndHold(uint16_t slot, Loop::SlotCounted counted);

 private:
  struct Postponed {
    std::shared_ptr<const KeptWork> kept;
    uint32_t shard;
    std::function<void(LoopImpl&)> run;
  };

  bool Concerns(const ShardWork& work, uint32_t shard) const;
  // Returns a token whose end, on any thread, releases the slot.
  std::shared_ptr<void> HoldSlot(uint16_t slot);
  void OnReleased();

  bool any_ = false;
  LoopImpl* const loop_;
  uint32_t shard_ = 0;  // of the names
  std::unordered_set<std::string_view> names_;
  std::vector<uint16_t> slots_;  // one for each CLUSTER SETSLOT under way
  std::shared_ptr<const storage::SlotSet> frozen_;
  std::vector<Postponed> postponed_;
  mutable std::vector<uint32_t> positions_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_WRITE_HOLDS_H_
