// The directives that limit the compact encodings, as OBJECT ENCODING reports them.
#ifndef SKEIN_STORAGE_KEYSPACE_LIMITS_H_
#define SKEIN_STORAGE_KEYSPACE_LIMITS_H_

#include <cstdint>

namespace skein::storage {

// Up to these limits a hash is a "listpack": hash-max-listpack-entries and hash-max-listpack-value.
struct HashLimits {
  uint64_t fields = 512;
  uint64_t bytes = 64;  // of a field or a value
  static constexpr HashLimits None() { return {UINT64_MAX, UINT64_MAX}; }
  bool operator==(const HashLimits&) const = default;
};

// Up to these a set is an "intset", if it has nothing but integers (set-max-intset-entries), or else a "listpack"
// (set-max-listpack-entries and set-max-listpack-value).
struct SetLimits {
  uint64_t integers = 512;
  uint64_t members = 128;
  uint64_t bytes = 64;  // of a member
  static constexpr SetLimits None() { return {UINT64_MAX, UINT64_MAX, UINT64_MAX}; }
  bool operator==(const SetLimits&) const = default;
};

// Up to these a sorted set is a "listpack": zset-max-listpack-entries and zset-max-listpack-value.
struct SortedSetLimits {
  uint64_t members = 128;
  uint64_t bytes = 64;  // of a member
  static constexpr SortedSetLimits None() { return {UINT64_MAX, UINT64_MAX}; }
  bool operator==(const SortedSetLimits&) const = default;
};

// The limit for a "listpack" list (list-max-listpack-size): a number of elements, or -1 to -5 for a size in bytes.
struct ListLimits {
  int64_t size = -2;
  bool operator==(const ListLimits&) const = default;
};

struct ValueLimits {
  HashLimits hash;
  SetLimits set;
  SortedSetLimits sorted_set;
  ListLimits list;
  bool operator==(const ValueLimits&) const = default;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LIMITS_H_
