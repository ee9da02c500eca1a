// Version 0.1.0 could store the result of SORT in the storage shard of the source key, where no client could read it.
// Loading and replication skip exactly what that leaves behind. Any other key of another shard is still corruption.
#ifndef SKEIN_STORAGE_SHARD_MISPLACED_KEY_H_
#define SKEIN_STORAGE_SHARD_MISPLACED_KEY_H_

#include "storage/rdb/item.h"
#include "storage/shard/parsed_effects.h"

namespace skein::storage {

// For a key that belongs to another storage shard: returns true, and logs a warning, if it is to be skipped. Any
// thread.
bool SkipMisplacedKey(const RdbItem& item);
bool SkipMisplacedKey(const ParsedEffect& effect);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_MISPLACED_KEY_H_
