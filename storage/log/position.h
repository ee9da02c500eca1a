// Positions in a log, and the reigns that a primary begins after it may have lost the end of its log.
#ifndef SKEIN_STORAGE_LOG_POSITION_H_
#define SKEIN_STORAGE_LOG_POSITION_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "storage/base/types.h"
#include "storage/log/backlog.h"
#include "storage/log/log.h"
#include "storage/log/record.h"
#include "storage/log/unit.h"

namespace skein::storage {

// Identifies the content of a storage shard: two with the same position hold the same data.
struct LogPosition {
  Lsn end = 0;
  std::vector<Reign> history = {};
  bool operator==(const LogPosition&) const = default;
};

// What passes from one log to the next when the AOF is enabled or disabled. Cursors in the backlog stay valid.
struct LogContinuation {
  LogPosition position;
  std::unique_ptr<Backlog> backlog = nullptr;
  bool follows = false;
  UnixMillis latest = 0;  // the latest time of a record
  UnitParts dependencies = {};
};

// A primary begins a *restored* reign when it has loaded an RDB file or a disabled AOF, which may lack any number of
// writes. The mark is part of the ID.
Reign NewRestoredReign(uint64_t epoch, Lsn first_lsn);
bool IsRestored(const Reign& reign);
// Like Log::BeginReign.
Lsn BeginRestoredReign(Log* log, uint64_t epoch, UnixMillis now);

// The part of its history that a primary can claim to a replica. If a restore has lost records that the replica has, or
// may have, that part starts at the restore: the replica then treats the primary as one that has lost its data.
std::vector<Reign> ClaimableHistory(const LogPosition& primary, const LogPosition& replica);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_POSITION_H_
