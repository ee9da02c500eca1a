// Encodes the values of entries in the RDB format. value_reader.h decodes them.
#ifndef SKEIN_STORAGE_RDB_VALUE_WRITER_H_
#define SKEIN_STORAGE_RDB_VALUE_WRITER_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "storage/rdb/item.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// The RDB type byte, which precedes the key. See RdbEncoderOptions for the flags. `blocks`: the elements may be
// grouped, so that they compress together.
uint8_t ValueTypeOf(const RdbItem& item, bool valkey, bool active_times, bool blocks);

// Writes the value of an item that has an entry. `type` is the result of ValueTypeOf. `pause` is called after each
// part, and may drain the output.
void WriteValue(const RdbItem& item, uint8_t type, bool short_backlen, CompressionLuck* luck, RdbWriter* writer,
                absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_VALUE_WRITER_H_
