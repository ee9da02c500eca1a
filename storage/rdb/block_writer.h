// Writes a small hash, sorted set or set of integers as one block, as Redis does, so that its elements compress
// together. A listpack of set members would need RDB version 11, which Redis 7.0 rejects.
#ifndef SKEIN_STORAGE_RDB_BLOCK_WRITER_H_
#define SKEIN_STORAGE_RDB_BLOCK_WRITER_H_

#include <cstdint>

#include "storage/keyspace/entry.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// Collections with fewer elements gain too little for the time that compression takes.
inline constexpr uint64_t kMinBlockElements = 16;

// For a hash, set or sorted set: whether to write it as rdb::kTypeHashListpack, kTypeSetIntset or
// kTypeSortedSetListpack.
bool SuitsBlock(const Entry& entry);
void WriteBlock(const Entry& entry, CompressionLuck* luck, RdbWriter* writer);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_BLOCK_WRITER_H_
