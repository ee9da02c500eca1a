// Keys of slots that are not, or no longer, this node's.
#include <vector>

#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"

namespace skein::storage {

uint64_t Shard::VisibleKeyCount(uint32_t db) const {
  uint64_t keys = KeyCount(db);
  for (uint32_t at = index(); pinned_.any_hidden() && at < kSlots; at += options_.count) {
    const auto slot = static_cast<uint16_t>(at);
    if (pinned_.IsHidden(slot)) keys -= keyspace_->db(db).size_in_slot(slot);
  }
  return keys;
}

uint64_t Shard::DeleteInSlot(uint32_t db, uint16_t slot, uint64_t cursor, size_t count) {
  std::vector<const Entry*> found;
  cursor = Scan(db, cursor, count, slot, [&found](const Entry& entry) {
    PrefetchToRead(&entry);
    found.push_back(&entry);
  });
  for (const Entry* entry : found) {
    if (!Append(db, slot, Verb::kDel, "del", {entry->key()})) return 0;
    EraseEntry(db, Key(entry->key(), slot));
  }
  return cursor;
}

}  // namespace skein::storage
