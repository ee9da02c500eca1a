// Values as the RDB format has them: a row a form, read into an entry of its own.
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

// Whether values of this number (rdb::TypeName) can be held. Strings are not meant. `module_id` follows the key if
// the type is rdb::kTypeModule.
bool CanReadValue(uint8_t type, uint64_t module_id, bool valkey);

// The value that follows, in an entry without a key. Null if it is malformed, and then reader->status() says why. An
// empty one is no error: Redis passes it over. What it may be called is for the shard that takes it to say.
EntryPtr ReadValue(uint8_t type, uint64_t module_id, bool valkey, RdbReader* reader,
                   const HashTemplates& templates = {});

// A string, as RdbReader::String gives it; or a long one, in pieces, in *entry, which else stays null.
bool ReadString(RdbReader* reader, std::string* storage, std::string_view* text, EntryPtr* entry);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_VALUE_READER_H_
