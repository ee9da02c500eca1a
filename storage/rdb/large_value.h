// Reads past a value in constant memory, for tools that copy values without decoding them.
#ifndef SKEIN_STORAGE_RDB_LARGE_VALUE_H_
#define SKEIN_STORAGE_RDB_LARGE_VALUE_H_

#include <cstdint>

#include "storage/rdb/input.h"
#include "storage/rdb/reader.h"

namespace skein::storage {

// For all functions, `type` is a string or a type that CanReadValue accepts. The input is at the start of the value,
// but after a module's ID.

// Whether the value has more than `limit` bytes, as written or decompressed. Consumes nothing. False for a hash that
// uses a template, because it cannot be copied without that.
bool IsLargeValue(uint8_t type, bool valkey, uint64_t limit, RdbFileInput* in);

// Checks the value's layout and compression, but not its elements. Sets *memory to an estimate of what it takes in a
// node. False if it is malformed; reader->status() then says why.
bool SkipValue(uint8_t type, bool valkey, RdbReader* reader, uint64_t* memory);

// The lowest RDB version that has this type, but at least that of Redis 7.0.
uint16_t PayloadVersionOf(uint8_t type, bool valkey);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_LARGE_VALUE_H_
