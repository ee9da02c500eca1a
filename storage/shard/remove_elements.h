// Removes elements by name from a hash, set or sorted set.
#ifndef SKEIN_STORAGE_SHARD_REMOVE_ELEMENTS_H_
#define SKEIN_STORAGE_SHARD_REMOVE_ELEMENTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/effect_steps.h"

namespace skein::storage {

// Deletes the key with its last element. Returns the number of elements removed.
template <typename Value, typename Ops>
uint64_t RemoveElements(WriteContext& context, uint32_t db, const Key& key, ValueType type, Verb verb,
                        std::span<const std::string_view> elements, std::string_view event) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), type)) return 0;
  // Only elements that exist are logged.
  absl::InlinedVector<std::string_view, 8> present;
  for (const std::string_view element : elements) {
    if (Value(*at.entry()).Contains(element)) present.push_back(element);
  }
  if (present.empty()) return 0;
  if (!context.Append(db, key.slot, verb, event, {key.bytes}, present)) return 0;
  uint64_t gone = 0;  // an element may be named twice
  bool last = false;
  database.Edit(key, at, [&](Entry* entry) {
    for (const std::string_view element : present) {
      bool erased;
      entry = Ops::Erase(entry, element, &erased);
      gone += erased ? 1 : 0;
    }
    last = Value(*entry).size() == 0;
    return entry;
  });
  AnnounceShrunk(context, db, key, event, last);
  return gone;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_REMOVE_ELEMENTS_H_
