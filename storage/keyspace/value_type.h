// The dispatch table for code that handles values of any type. It has one row for each type.
//
// Memory outside an entry is reference-counted. A copy of the entry's bytes must take a reference (a share), and any
// thread may drop one.
#ifndef SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_
#define SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/relocator.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/limits.h"

namespace skein::storage {

// A 128-bit hash of a value.
struct ValueDigest {
  uint64_t low = 0, high = 0;
};

struct ValueTypeRow {
  std::string_view name;  // as TYPE answers
  // Null for strings, which Entry handles itself.
  Encoding (*encoding)(const Entry& entry) = nullptr;
  // How many elements there are; null for strings.
  uint64_t (*size)(const Entry& entry) = nullptr;
  // Bytes allocated outside the entry.
  size_t (*outside_bytes)(const Entry& entry) = nullptr;
  void (*share)(const Entry& entry) = nullptr;
  // A cheaper `share` for a copy that will only be read sequentially. If null, `share` is used.
  void (*share_to_read)(Entry* copy) = nullptr;
  void (*drop)(const Entry& entry) = nullptr;
  // Like `drop`, in steps of at most 0.1 ms. Returns true if more is left.
  bool (*drop_some)(const Entry& entry) = nullptr;
  // Declares that an entry outside the tables will be read once and then dropped, so parts can be released as they are
  // read.
  void (*read_once)(Entry* entry) = nullptr;
  // See EntryOps::RelocateValue.
  uint64_t (*relocate)(Entry* entry, uint64_t cursor, Relocator* relocator) = nullptr;
  // For a value that uses the spare capacity of its entry: copies the entry into the smallest possible allocation,
  // without taking a reference to outside memory. If this or its result is null, the value's bytes are copied
  // unchanged.
  Entry* (*repack)(const Entry& entry, std::string_view key, UnixMillis expire_at) = nullptr;
  // Adjusts the encoding of a value that was built under other limits. Returns the entry or its replacement.
  Entry* (*apply_limits)(Entry* entry, const ValueLimits& limits) = nullptr;
  // Independent of the encoding and, for unordered types, of element order. `seed` is derived from the key and type.
  ValueDigest (*digest)(const Entry& entry, uint64_t seed) = nullptr;
};

const ValueTypeRow& RowOf(ValueType type);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_
