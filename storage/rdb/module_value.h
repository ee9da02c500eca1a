// Values of module types in RDB files and payloads: an ID, tagged fields and an end mark.
#ifndef SKEIN_STORAGE_RDB_MODULE_VALUE_H_
#define SKEIN_STORAGE_RDB_MODULE_VALUE_H_

#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// The tags in front of the fields.
enum class ModuleField : uint8_t { kEnd, kSigned, kUnsigned, kFloat, kDouble, kString };

// Whether a registered type has this name, as TYPE replies.
bool IsModuleTypeName(std::string_view name);
// Whether a registered type reads the name and version in this ID.
bool CanReadModuleValue(uint64_t id);
// Reads what follows the ID. See ReadValue.
EntryPtr ReadModuleValue(uint64_t id, RdbReader* reader);
// Includes the ID. See WriteValue.
void WriteModuleValue(const Entry& entry, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_MODULE_VALUE_H_
