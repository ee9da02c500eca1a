// Collects the commands of each storage shard's record for one client of SYNC, and passes all parts of a unit
// (storage/log/unit.h) to the queue as one transaction. Thread: the holder of the lock of the storage shard in
// question.
//
// One loop writes or applies all parts of a unit, and holds all their locks until the last has ended. The earlier
// parts can therefore wait here without being overtaken.
#ifndef SKEIN_NODE_TO_REDIS_UNIT_JOINER_H_
#define SKEIN_NODE_TO_REDIS_UNIT_JOINER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "node/shards/shard_host.h"
#include "node/to_redis/change_text.h"
#include "node/to_redis/sync_queue.h"
#include "storage/shard/shard.h"

namespace skein::node {

class UnitJoiner {
 public:
  using Hosts = std::span<ShardHost* const>;

  // `held` returns the storage shards that the calling thread has locked for its current work.
  UnitJoiner(std::shared_ptr<SyncQueue> queue, uint32_t shards, std::function<Hosts()> held)
      : queue_(std::move(queue)), held_(std::move(held)), parts_(shards) {}

  SyncQueue& queue() const { return *queue_; }
  bool only_shard() const { return parts_.size() == 1; }
  ChangeText& record(uint32_t shard) { return parts_[shard].text; }

  // After each effect. Ends the queue if the unit has become too large for it.
  void OnEffect(uint32_t shard);
  void OnRecordEnd(const storage::Shard& shard);

 private:
  // Guarded by the lock of its storage shard.
  struct alignas(64) Part {
    ChangeText text;
    bool open = false;                   // its record has yet to end
    const ShardHost* awaited = nullptr;  // its record ended while that of this storage shard was open
  };

  // A replica applies one part after another, so only the log shows that more will follow.
  void OpenLaterParts(const storage::Shard& shard, Hosts held);
  void Push(Part& last, Hosts held);

  const std::shared_ptr<SyncQueue> queue_;
  const std::function<Hosts()> held_;
  std::vector<Part> parts_;  // by storage shard
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_UNIT_JOINER_H_
