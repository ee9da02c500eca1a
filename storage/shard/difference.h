// Stores a large result, such as that of SUNIONSTORE or BITOP, as its difference from a value that the storage shard
// already has: the old value of the destination, or a COPY of a source. The log, replicas and slot migrations then get
// only the difference. Thread: the shard's, inside a bracket.
//
// An effect that named the operation would be smaller still, but 0.3.0 could not read such a log after a rollback.
#ifndef SKEIN_STORAGE_SHARD_DIFFERENCE_H_
#define SKEIN_STORAGE_SHARD_DIFFERENCE_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"
#include "storage/shard/shard.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {

struct StoreTarget {
  uint32_t db;
  const Key& key;
  std::span<const std::string_view> sources;  // the keys that the command has read, of any type
  std::string_view event;
  UnixMillis expire_at = kNoExpiry;  // or that of the key's old value
};

// These return false, without storing anything, unless the difference takes at most half the bytes of the result. Their
// effects count as one change, and publish `event` once. Members may be views of the sources or of the old value.
//
// `members` are distinct.
bool StoreSetAsDifference(Shard& shard, const StoreTarget& to, std::span<const std::string_view> members);
// `members` are in their order.
bool StoreSortedSetAsDifference(Shard& shard, const StoreTarget& to, std::span<const ScoredMember> members);
// `value` is not a view of a key.
bool StoreStringAsDifference(Shard& shard, const StoreTarget& to, std::string_view value);
// Considers only the difference from zeros, so `to` can have any expiration time.
bool StoreSparseString(Shard& shard, const StoreTarget& to, std::string_view value);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_DIFFERENCE_H_
