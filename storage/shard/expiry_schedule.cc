#include "storage/shard/expiry_schedule.h"

#include <cstdlib>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

void ExpirySchedule::Refill(const Keyspace& keyspace, UnixMillis now) {
  constexpr UnixMillis kPeriod = 100;
  constexpr uint32_t kMostAdded = 16;
  if (!queue_.empty() && std::abs(now - refilled_) < kPeriod) return;
  refilled_ = now;
  for (uint32_t seen = 0, added = 0; seen < keyspace.database_ids().size() && added < kMostAdded; ++seen) {
    const Database& db = keyspace.db(next_);
    if (!queued_[DatabaseIndex(next_)] && (db.expiring() != 0 || (!InLane() && db.partly_expiring() != 0))) {
      Push(next_);
      ++added;
    }
    next_ = NextDatabase(next_);
    if (next_ == keyspace.databases()) next_ = 0;
  }
}

uint32_t ExpirySchedule::Pop() {
  const uint32_t db = queue_.front();
  queue_.pop_front();
  queued_[DatabaseIndex(db)] = false;
  return db;
}

void ExpirySchedule::Push(uint32_t db) {
  queued_[DatabaseIndex(db)] = true;
  queue_.push_back(db);
}

}  // namespace skein::storage
