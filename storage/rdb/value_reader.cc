#include "storage/rdb/value_reader.h"

#include <optional>

#include "storage/rdb/format.h"
#include "storage/rdb/module_value.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// The type of the values that have this number; none if they cannot be held.
std::optional<ValueType> HeldType(uint8_t form, bool valkey) {
  switch (form) {
    case rdb::kTypeHash:
    case rdb::kTypeHashZipmap:
    case rdb::kTypeHashZiplist:
    case rdb::kTypeHashListpack:
    case rdb::kTypeHashTimedPreGa:
      return ValueType::kHash;
    case rdb::kTypeHashListpackTimedPreGa:
    case rdb::kTypeHashTimed:
    case rdb::kTypeHashListpackTimed:
    case rdb::kTypeHashTemplateListpack:
    case rdb::kTypeHashTemplateListpackRef:
    case rdb::kTypeHashTemplateArray:
    case rdb::kTypeHashTemplateArrayRef:
      if (valkey) return std::nullopt;
      return ValueType::kHash;
    case rdb::kTypeList:
    case rdb::kTypeListZiplist:
    case rdb::kTypeListQuicklist:
    case rdb::kTypeListQuicklist2:
      return ValueType::kList;
    case rdb::kTypeSet:
    case rdb::kTypeSetIntset:
    case rdb::kTypeSetListpack:
      return ValueType::kSet;
    case rdb::kTypeSortedSetText:
    case rdb::kTypeSortedSet:
    case rdb::kTypeSortedSetZiplist:
    case rdb::kTypeSortedSetListpack:
      return ValueType::kSortedSet;
    case rdb::kTypeStream:
    case rdb::kTypeStream2:
    case rdb::kTypeStream3:
    case rdb::kTypeStream5:  // also in the files that are written for Valkey, which has no such type
      return ValueType::kStream;
    case rdb::kTypeStream4:
      if (valkey) return std::nullopt;
      return ValueType::kStream;
    default:
      return std::nullopt;
  }
}

}  // namespace

bool CanReadValue(uint8_t type, uint64_t module_id, bool valkey) {
  return type == rdb::kTypeModule ? CanReadModuleValue(module_id) : HeldType(type, valkey).has_value();
}

EntryPtr ReadValue(uint8_t type, uint64_t module_id, bool valkey, RdbReader* reader, const HashTemplates& templates) {
  if (type == rdb::kTypeModule) return ReadModuleValue(module_id, reader);
  switch (HeldType(type, valkey).value_or(ValueType::kString)) {
    case ValueType::kHash:
      return ReadHash(type, valkey, reader, templates);
    case ValueType::kList:
      return ReadList(type, reader);
    case ValueType::kSet:
      return ReadSet(type, reader);
    case ValueType::kSortedSet:
      return ReadSortedSet(type, reader);
    case ValueType::kStream:
      return ReadStream(type, reader);
    default:
      return nullptr;
  }
}

bool ReadString(RdbReader* reader, std::string* storage, std::string_view* text, EntryPtr* entry) {
  size_t size = 0;
  const auto append = [&](std::string_view part) {
    if (*entry == nullptr) entry->reset(EntryOps::NewString({}, StringValue(), kNoExpiry, 0));
    entry->reset(EntryOps::WriteString(entry->release(), size, part));
    size += part.size();
  };
  return reader->String(storage, text, kBlobLimit, append);
}

}  // namespace skein::storage
