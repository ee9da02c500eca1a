// Decodes RDB values into new entries.
#ifndef SKEIN_STORAGE_RDB_VALUE_READER_H_
#define SKEIN_STORAGE_RDB_VALUE_READER_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/entry_ops.h"
#include "storage/rdb/reader.h"

namespace skein::storage {

// The lists of field names that the hashes of a file share, by their IDs.
using HashTemplates = std::map<uint64_t, std::vector<std::string>>;
// Reads what follows rdb::kHashTemplate.
bool ReadHashTemplate(RdbReader* reader, HashTemplates* templates);

// Whether Skein supports this RDB type (rdb::TypeName), which is not a string. For rdb::kTypeModule, `module_id` is the
// ID that follows the key.
bool CanReadValue(uint8_t type, uint64_t module_id, bool valkey);

// Reads a value into an entry without a key. Returns null if it is malformed; see reader->status(). An empty collection
// is not an error, since Redis skips it. The shard that takes the entry applies the encoding limits.
EntryPtr ReadValue(uint8_t type, uint64_t module_id, bool valkey, RdbReader* reader,
                   const HashTemplates& templates = {});

// Reads a string like RdbReader::String, except that a long one is stored in pieces in *entry, which otherwise stays
// null.
bool ReadString(RdbReader* reader, std::string* storage, std::string_view* text, EntryPtr* entry);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_VALUE_READER_H_
