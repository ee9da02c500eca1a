// Stores results that are computed from other keys. A large one is logged as a formula: an effect that names the
// operation and its sources, from which replicas and recovery compute the same value. storage/FORMAT.md defines them.
// Thread: the shard's, between Shard::Begin and End.
#ifndef SKEIN_STORAGE_SHARD_FORMULAS_H_
#define SKEIN_STORAGE_SHARD_FORMULAS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/algebra/bit_operation.h"
#include "storage/algebra/set_combination.h"
#include "storage/algebra/sort.h"
#include "storage/algebra/sorted_set_combination.h"
#include "storage/base/types.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// The result replaces the key's value and expiration time. An empty result deletes the key. It may be a source.
struct Destination {
  uint32_t db;
  Key key;
};

// The keys that an operation reads, and what Shard::Find has returned for each. The caller has checked the types.
struct Operands {
  std::span<const std::string_view> keys;
  std::span<const Entry* const> values;
};

// These return the number of members.
uint64_t StoreSetCombination(Shard& shard, const Destination& to, SetOperation operation, const Operands& operands);
uint64_t StoreSortedSetCombination(Shard& shard, const Destination& to, SetOperation operation,
                                   const Operands& operands, const Scoring& scoring);
// `source`, the value of `source_key`, may be null if `ranks` is empty.
uint64_t StoreSortedSetRange(Shard& shard, const Destination& to, std::string_view source_key, const Entry* source,
                             RankRange ranks);

void StoreBitOperation(Shard& shard, const Destination& to, const BitOperation& operation, const Operands& operands);

// `value` is the union of the HyperLogLogs in the destination and the sources. The expiration time stays.
void StoreHllUnion(Shard& shard, const Destination& to, std::span<const std::string_view> sources,
                   std::string_view value);

// The elements of a key, sorted by their own values, from position `first` on.
struct SortedRange {
  std::string_view source_key;
  SortOrder order;
  size_t first;
};
// `range` is what `elements` are, or null if they depend on more than that.
void StoreSortedList(Shard& shard, const Destination& to, std::span<const std::string_view> elements,
                     const SortedRange* range);

// `members` are in their order. Without a formula, they are logged.
void StoreSortedSet(Shard& shard, const Destination& to, std::span<const ScoredMember> members, std::string_view event,
                    const Formula* formula = nullptr);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_FORMULAS_H_
