// FLUSHALL, and FLUSHDB in database 0, drop the search indexes, unless other shards keep their keys.
//
// Shared indexes are dropped after the keys, so that a restore to the moment before the flush still finds them. The
// command waits for the catalog with a continuation, and its last run waits for the commit point.
#ifndef SKEIN_NODE_COMMANDS_SEARCH_INDEX_FLUSH_H_
#define SKEIN_NODE_COMMANDS_SEARCH_INDEX_FLUSH_H_

#include "node/api/call.h"

namespace skein::node {

// Whether an earlier run of this command has already deleted the keys.
bool IsFlushContinued(const Call& call);
// Call it on each storage shard. Drops the indexes that are only in the log.
void FlushLocalIndexes(Call& call);
// Call it after all storage shards have been flushed. Drops the shared indexes, and replies.
void FinishFlush(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SEARCH_INDEX_FLUSH_H_
