// Prefetches a hash field or a member of a set or sorted set in two steps, once its key is in the cache. Thread: the
// shard's.
#ifndef SKEIN_STORAGE_SHARD_FIELD_PREFETCH_H_
#define SKEIN_STORAGE_SHARD_FIELD_PREFETCH_H_

#include <cstdint>
#include <string_view>

#include "storage/base/types.h"

namespace skein::storage {

class Keyspace;
class SortedTree;

struct FieldHint {
  const char* piece = nullptr;          // the block of a hash that would hold the field, or null
  const SortedTree* members = nullptr;  // a large sorted set, or null
  uint64_t hash = 0;
};

// Prefetches the index that leads to the field.
FieldHint PrefetchPiece(const Keyspace& keyspace, uint32_t db, const Key& key, std::string_view field);
// Prefetches the field itself.
void PrefetchField(const FieldHint& hint);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_FIELD_PREFETCH_H_
