#include "storage/shard/key_effects.h"

#include <vector>

#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/expiration.h"

namespace skein::storage {
namespace {

// A record's slot for an effect on two keys.
uint16_t CommonSlot(uint32_t db, const Key& a, const Key& b) {
  return IsWhole(db) || a.slot == b.slot ? a.slot : kNoSlot;
}

}  // namespace

bool DeleteKey(WriteContext& context, Expiration& expiration, uint32_t db, const Key& key, std::string_view event) {
  if (!context.slot_guard().Allows(SlotIn(db, key.slot))) return false;
  const Entry* entry = FindStored(context, db, key);
  if (entry == nullptr) return false;
  if (!context.clock().replaying && context.clock().IsExpired(*entry)) {
    if (expiration.enabled()) expiration.DeleteExpired(db, key);
    return false;
  }
  if (!context.Append(db, key.slot, Verb::kDel, event, {key.bytes})) return false;
  EraseEntry(context, db, key);
  context.Announce(db, key, event, false);
  return true;
}

void SetKeyExpiry(WriteContext& context, uint32_t db, const Key& key, UnixMillis at) {
  if (FindStored(context, db, key) == nullptr) return;
  if (!context.Append(db, key.slot, Verb::kPexpireAt, "expire", {key.bytes, Decimal(at).text()})) return;
  context.keyspace().db(db).SetExpiry(key, at);
  context.Announce(db, key, "expire", true);
}

bool ClearKeyExpiry(WriteContext& context, uint32_t db, const Key& key) {
  const Entry* entry = FindStored(context, db, key);
  if (entry == nullptr || !entry->has_expiry()) return false;
  if (!context.Append(db, key.slot, Verb::kPersist, "persist", {key.bytes})) return false;
  context.keyspace().db(db).SetExpiry(key, kNoExpiry);
  context.Announce(db, key, "persist", true);
  return true;
}

void RenameKey(WriteContext& context, uint32_t db, const Key& from, const Key& to) {
  if (from.bytes == to.bytes || FindStored(context, db, from) == nullptr) return;
  if (!context.Append(db, CommonSlot(db, from, to), Verb::kRename, "", {from.bytes, to.bytes})) return;
  Entry* const entry = context.keyspace().db(db).Extract(from);
  EraseEntry(context, db, to);
  context.keyspace().db(db).Insert(to, EntryOps::RenameAs(entry, to.bytes));
  context.notifier().ReportNewKey(db, to);
  context.Announce(db, from, "rename_from", false);
  context.Announce(db, to, "rename_to", true);
}

void MoveKey(WriteContext& context, uint32_t db, const Key& key, uint32_t to_db) {
  if (db == to_db || FindStored(context, db, key) == nullptr || FindStored(context, to_db, key) != nullptr) return;
  if (!context.Append(db, key.slot, Verb::kMove, "", {key.bytes, Decimal(to_db).text()})) return;
  context.keyspace().db(to_db).Insert(key, context.keyspace().db(db).Extract(key));
  context.notifier().ReportNewKey(to_db, key);
  context.Announce(db, key, "move_from", false);
  context.Announce(to_db, key, "move_to", true);
}

void CopyKey(WriteContext& context, uint32_t db, const Key& from, uint32_t to_db, const Key& to) {
  const Entry* const source = FindStored(context, db, from);
  if (source == nullptr || (db == to_db && from.bytes == to.bytes)) return;
  if (!context.Append(db, CommonSlot(db, from, to), Verb::kCopy, "",
                      {from.bytes, to.bytes, "DB", Decimal(to_db).text(), "REPLACE"})) {
    return;
  }
  Entry* const copy = EntryOps::CopyAs(source, to.bytes);
  PutEntry(context, to_db, to, copy);
  context.notifier().ReportNewKey(to_db, to);
  context.Announce(to_db, to, "copy_to", true);
}

void SwapDb(WriteContext& context, uint32_t a, uint32_t b) {
  if (!context.Append(a, kNoSlot, Verb::kSwapDb, "", {Decimal(a).text(), Decimal(b).text()})) return;
  context.keyspace().Swap(a, b);
  context.notifier().Announce({a, kNoSlot, {}, "swapdb", true});
  context.notifier().Announce({b, kNoSlot, {}, "swapdb", true});
}

// In the order of a scan, the remaining keys would crowd into ever fewer buckets of the shrinking table.
bool DeleteInSlot(WriteContext& context, uint32_t db, uint16_t slot, size_t count) {
  std::vector<const Entry*> found;
  context.keyspace().db(db).ForEachInSlot(slot, count, [&found](const Entry& entry) {
    PrefetchToRead(&entry);
    found.push_back(&entry);
  });
  for (const Entry* entry : found) {
    if (!context.Append(db, slot, Verb::kDel, "del", {entry->key()})) return false;
    EraseEntry(context, db, Key(entry->key(), slot));
  }
  return found.size() == count;
}

}  // namespace skein::storage
