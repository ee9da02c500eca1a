// Values that stand in entries, as the RDB format has them: a row a type, written. rdb/value_reader.h reads them.
#ifndef SKEIN_STORAGE_RDB_VALUE_WRITER_H_
#define SKEIN_STORAGE_RDB_VALUE_WRITER_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "storage/rdb/item.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// The number that stands before the key and says how the value is written. See RdbEncoderOptions for the flags.
// `blocks`: the elements may be grouped, so that they compress together.
uint8_t ValueTypeOf(const RdbItem& item, bool valkey, bool active_times, bool blocks);

// The value of an item that has an entry, as the `type` that ValueTypeOf gave. `pause` is called after each part of it,
// and may take away what there is.
void WriteValue(const RdbItem& item, uint8_t type, bool short_backlen, CompressionLuck* luck, RdbWriter* writer,
                absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_VALUE_WRITER_H_
