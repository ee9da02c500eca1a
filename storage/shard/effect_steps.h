// Steps that the effects of several types share. None of them logs anything. Internal to this folder.
#ifndef SKEIN_STORAGE_SHARD_EFFECT_STEPS_H_
#define SKEIN_STORAGE_SHARD_EFFECT_STEPS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "glog/logging.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/value_type.h"
#include "storage/shard/write_context.h"

namespace skein::storage {

// The entry of a key, even if it has expired; null if there is none.
inline Entry* FindStored(const WriteContext& context, uint32_t db, const Key& key) {
  return context.keyspace().db(db).Find(key);
}

// Commands check types first, so only a damaged log can cause a mismatch.
inline bool HasType(const WriteContext& context, const Entry& entry, ValueType type) {
  DCHECK(context.clock().replaying || entry.type() == type) << "an effect on a value of another type";
  return entry.type() == type;
}

inline bool HasOtherType(const WriteContext& context, uint32_t db, const Key& key, ValueType type) {
  const Entry* const entry = FindStored(context, db, key);
  return entry != nullptr && !HasType(context, *entry, type);
}

inline bool EraseEntry(WriteContext& context, uint32_t db, const Key& key) {
  Entry* const entry = context.keyspace().db(db).Extract(key);
  if (entry == nullptr) return false;
  context.keyspace().FreeLater(entry);
  return true;
}

// Takes ownership of `entry`, and frees the key's old value.
inline void PutEntry(WriteContext& context, uint32_t db, const Key& key, Entry* entry) {
  EraseEntry(context, db, key);
  context.keyspace().db(db).Insert(key, entry);
}

inline void PutString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                      bool keep_expiry) {
  const uint32_t access =
      context.access().Next(context.access().rule().counts ? FindStored(context, db, key) : nullptr);
  Entry* const replaced = context.keyspace().db(db).Put(key, StringValue::Of(value), expire_at, keep_expiry, access);
  if (replaced != nullptr) context.keyspace().FreeLater(replaced);
}

// Gives an entry that was built elsewhere this shard's encoding limits, an expiration time and access data.
inline Entry* AdoptEntry(const WriteContext& context, Entry* entry, UnixMillis expire_at, uint32_t access) {
  if (entry->type() != ValueType::kString) entry = RowOf(entry->type()).apply_limits(entry, context.limits());
  entry = EntryOps::WithExpiry(entry, expire_at);
  entry->set_access(access);
  return entry;
}

// Announces that elements were removed, and deletes the key if they were the `last`.
inline void AnnounceShrunk(WriteContext& context, uint32_t db, const Key& key, std::string_view event, bool last) {
  context.Announce(db, key, event, true);
  if (!last) return;
  EraseEntry(context, db, key);
  context.Announce(db, key, "del", false);
}

// Whether a new value of `size` bytes is logged as an effect of kFormulaLevel.
// A shorter value takes about as much space as a formula, and less time to apply.
inline bool ShortensValue(size_t size) {
  constexpr size_t kMaxLoggedValue = 256;
  return size > kMaxLoggedValue;
}

// Whether the formula is logged instead of its result.
// The target of a migration may lack the sources. Replay would read a key that has expired but could not be deleted.
inline bool LogsFormula(const WriteContext& context, uint32_t db, const Key& key, size_t size, const Formula* formula) {
  if (formula == nullptr || !ShortensValue(size) || context.migration().running_export() != nullptr) return false;
  const auto is_overdue = [&](std::string_view name) {
    const Entry* const entry = FindStored(context, db, Key(name));
    return entry != nullptr && context.clock().IsExpired(*entry);
  };
  return !is_overdue(key.bytes) && std::ranges::none_of(formula->sources, is_overdue);
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EFFECT_STEPS_H_
