// The readers behind ReadValue (value_reader.h), each in the file named after its type. `form` is the RDB type byte,
// which must be an encoding of that type.
#ifndef SKEIN_STORAGE_RDB_TYPE_READERS_H_
#define SKEIN_STORAGE_RDB_TYPE_READERS_H_

#include <cstdint>

#include "storage/keyspace/entry_ops.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/value_reader.h"

namespace skein::storage {

EntryPtr ReadHash(uint8_t form, bool valkey, RdbReader* reader, const HashTemplates& templates);
EntryPtr ReadList(uint8_t form, RdbReader* reader);
EntryPtr ReadSet(uint8_t form, RdbReader* reader);
EntryPtr ReadSortedSet(uint8_t form, RdbReader* reader);
EntryPtr ReadStream(uint8_t form, RdbReader* reader);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_TYPE_READERS_H_
