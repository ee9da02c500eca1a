// One key with its value, as an RDB file or a snapshot carries it.
#ifndef SKEIN_STORAGE_RDB_ITEM_H_
#define SKEIN_STORAGE_RDB_ITEM_H_

#include <cstdint>
#include <string_view>

#include "storage/base/types.h"
#include "storage/keyspace/access.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

// Views; who makes one says how long they live.
struct RdbItem {
  uint32_t db = 0;
  std::string_view key;
  UnixMillis expire_at = kNoExpiry;
  KeyUse use = {};
  ValueType type = ValueType::kString;
  std::string_view string;       // kString: its bytes (an integer as its decimal text), unless there is an entry
  const Entry* entry = nullptr;  // an entry that holds the value, and whose key and times do not count: of other types
                                 // always, of strings where they stand in pieces
};

// The bytes of a string, in one piece. `scratch` lives as long as they do.
inline std::string_view StringOf(const RdbItem& item, IntText* scratch) {
  return item.entry == nullptr ? item.string : item.entry->string(scratch);
}

// Type and value of the item are those of the entry, which outlives it, as does `scratch`.
inline void SetValue(const Entry& entry, IntText* scratch, RdbItem* item) {
  item->type = entry.type();
  const bool whole = item->type == ValueType::kString && !entry.in_pieces();
  item->string = whole ? entry.string(scratch) : std::string_view();
  item->entry = whole ? nullptr : &entry;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_ITEM_H_
