// The time as the running command or replayed record sees it.
#ifndef SKEIN_STORAGE_SHARD_SHARD_CLOCK_H_
#define SKEIN_STORAGE_SHARD_SHARD_CLOCK_H_

#include "storage/base/types.h"
#include "storage/base/wall_clock.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

struct ShardClock {
  bool IsExpired(const Entry& entry) const { return entry.has_expiry() && now > entry.expire_at(); }
  // Commands of a Redis AOF or primary run at time 0, so that nothing expires. Records and access times need the clock.
  UnixMillis RealTime() const { return now != 0 ? now : WallClock(); }

  UnixMillis now = 0;      // fixed for the duration of a command
  bool replaying = false;  // the effects come from a record, and are not logged again
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SHARD_CLOCK_H_
