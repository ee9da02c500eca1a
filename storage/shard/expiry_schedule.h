// Decides which database active expiry visits next. Each database has its own position, so a large database does not
// delay the others.
#ifndef SKEIN_STORAGE_SHARD_EXPIRY_SCHEDULE_H_
#define SKEIN_STORAGE_SHARD_EXPIRY_SCHEDULE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "storage/base/types.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

class Keyspace;

// Thread: the shard's.
class ExpirySchedule {
 public:
  struct Position {
    bool keys_due = false;  // the sweep of keys with a TTL has not finished
    // These identify the last hash with expired fields that was skipped because its slot is hidden. The pointer is only
    // compared, never dereferenced.
    UnixMillis skipped_at = kNoExpiry;
    Entry* skipped = nullptr;
  };

  explicit ExpirySchedule(uint32_t databases) : positions_(DatabaseIds(databases).size()), queued_(positions_.size()) {}

  // Queues the next few databases in which anything can expire, if the queue is empty or a period has passed.
  void Refill(const Keyspace& keyspace, UnixMillis now);
  size_t size() const { return queue_.size(); }
  uint32_t Pop();
  void Push(uint32_t db);
  Position& position(uint32_t db) { return positions_[DatabaseIndex(db)]; }

 private:
  std::vector<Position> positions_;
  std::vector<bool> queued_;
  std::deque<uint32_t> queue_;  // each database at most once
  uint32_t next_ = 0;           // where Refill continues
  UnixMillis refilled_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EXPIRY_SCHEDULE_H_
