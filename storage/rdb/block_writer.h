// Writes a small hash, sorted set or set of integers as one block, as Redis does, so that its elements compress
// together. A listpack of set members would need RDB version 11, which Redis 7.0 rejects.
#ifndef SKEIN_STORAGE_RDB_BLOCK_WRITER_H_
#define SKEIN_STORAGE_RDB_BLOCK_WRITER_H_

#include <cstddef>
#include <cstdint>

#include "storage/keyspace/entry.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// Whether the elements of a collection can gain enough from being compressed together. Redis writes a smaller one as a
// block too, whose header and back lengths cost about as much as they save.
inline bool GainsFromBlock(uint64_t elements, size_t bytes) { return elements >= 16 || (elements >= 2 && bytes > 128); }

// For a hash, set or sorted set: whether to write it as rdb::kTypeHashListpack, kTypeSetIntset or
// kTypeSortedSetListpack.
bool SuitsBlock(const Entry& entry);
void WriteBlock(const Entry& entry, CompressionLuck* luck, RdbWriter* writer);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_BLOCK_WRITER_H_
