#include "storage/keyspace/value_type.h"

#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"

namespace skein::storage {

const ValueTypeRow& RowOf(ValueType type) {
  // Strings are the entry's own.
  static constexpr ValueTypeRow kString{.name = "string"};
  static constexpr ValueTypeRow kUnknown{.name = "unknown"};
  switch (type) {
    case ValueType::kString:
      return kString;
    case ValueType::kList:
      return ListOps::kRow;
    case ValueType::kSet:
      return SetOps::kRow;
    case ValueType::kSortedSet:
      return SortedSetOps::kRow;
    case ValueType::kHash:
      return HashOps::kRow;
    case ValueType::kStream:
      return StreamOps::kRow;
    case ValueType::kModule:
      return ModuleEntry::kRow;
  }
  return kUnknown;
}

}  // namespace skein::storage
