// The types of values: a row for each, by which everything goes that handles values without knowing them.
//
// What a value has outside of its entry is shared, not copied: who makes a copy of the entry's bytes takes a share, and
// whoever has one may give it up, on any thread.
#ifndef SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_
#define SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/relocator.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/limits.h"

namespace skein::storage {

// 128 bits of a value.
struct ValueDigest {
  uint64_t low = 0, high = 0;
};

struct ValueTypeRow {
  std::string_view name;  // as TYPE answers
  // Null for strings, which are the entry's own.
  Encoding (*encoding)(const Entry& entry) = nullptr;
  // How many elements there are; null for strings.
  uint64_t (*size)(const Entry& entry) = nullptr;
  // Bytes of what stands outside of the entry.
  size_t (*outside_bytes)(const Entry& entry) = nullptr;
  void (*share)(const Entry& entry) = nullptr;
  // The same of a copy of an entry's bytes that will only be read in order, which may cost less; null: as `share`.
  void (*share_to_read)(Entry* copy) = nullptr;
  void (*drop)(const Entry& entry) = nullptr;
  // The same in steps that take no longer than a tenth of a millisecond; true if more is left.
  bool (*drop_some)(const Entry& entry) = nullptr;
  // The value of an entry that is in no table will be read once more, and then dropped: what has been read may be given
  // up at once.
  void (*read_once)(Entry* entry) = nullptr;
  // See EntryOps::RelocateValue.
  uint64_t (*relocate)(Entry* entry, uint64_t cursor, Relocator* relocator) = nullptr;
  // For a value that uses the spare room of its entry: a copy of the entry in the smallest allocation that holds it,
  // without a share in what is outside. If this or its result is null, the value's bytes are copied as they are.
  Entry* (*repack)(const Entry& entry, std::string_view key, UnixMillis expire_at) = nullptr;
  // One that was made under other limits, as it is called under these. Returns the entry, or the one that replaces it.
  Entry* (*apply_limits)(Entry* entry, const ValueLimits& limits) = nullptr;
  // Of the content, whatever its encoding and order where order means nothing. `seed`: of key and type.
  ValueDigest (*digest)(const Entry& entry, uint64_t seed) = nullptr;
};

const ValueTypeRow& RowOf(ValueType type);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_VALUE_TYPE_H_
