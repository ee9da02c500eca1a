#include "storage/shard/hash_effects.h"

#include <cstddef>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/remove_elements.h"

namespace skein::storage {

uint64_t HashSet(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> arguments,
                 std::string_view event) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (at && !HasType(context, *at.entry(), ValueType::kHash)) return 0;
  if (!context.Append(db, key.slot, Verb::kHashSet, event, {key.bytes}, arguments)) return 0;
  uint64_t added = 0;
  const auto set = [&](Entry* entry) {
    for (size_t i = 0; i + 1 < arguments.size(); i += 2) {
      bool is_new;
      entry = HashOps::Set(entry, {arguments[i], arguments[i + 1], kNoExpiry}, context.limits().hash, &is_new);
      added += is_new ? 1 : 0;
    }
    return entry;
  };
  if (at) {
    database.Edit(key, at, set);
  } else {
    database.Insert(key, set(HashOps::New(key.bytes, kNoExpiry, context.access().Next(nullptr), arguments)));
  }
  context.Announce(db, key, event, true);
  return added;
}

void HashSetKeepExpiry(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> arguments,
                       std::string_view event) {
  if (HasOtherType(context, db, key, ValueType::kHash)) return;
  // The time that the field has now, if it is still to come.
  const auto time_of = [&context](const Entry& entry, std::string_view field) {
    FoundField found;
    return Hash(entry).Find(field, &found) && found.expire_at >= context.clock().now ? found.expire_at : kNoExpiry;
  };
  const Entry* const present = FindStored(context, db, key);
  bool timed = false;
  for (size_t i = 0; present != nullptr && !timed && i + 1 < arguments.size(); i += 2) {
    timed = time_of(*present, arguments[i]) != kNoExpiry;
  }
  if (!timed) {
    HashSet(context, db, key, arguments, event);
    return;
  }
  // A standby cluster applies the effect without a clock, so the times that have passed are removed explicitly.
  for (size_t i = 0; i + 1 < arguments.size(); i += 2) {
    FoundField found;
    if (Hash(*FindStored(context, db, key)).Find(arguments[i], &found) && found.expire_at != kNoExpiry &&
        found.expire_at < context.clock().now) {
      HashExpire(context, db, key, kNoExpiry, arguments.subspan(i, 1), kSilentEvent);
    }
  }
  if (!context.Append(db, key.slot, Verb::kHashSetKeep, event, {key.bytes}, arguments)) return;
  context.keyspace().db(db).Edit(key, [&](Entry* entry) {
    for (size_t i = 0; i + 1 < arguments.size(); i += 2) {
      bool is_new;
      entry = HashOps::Set(entry, {arguments[i], arguments[i + 1], time_of(*entry, arguments[i])},
                           context.limits().hash, &is_new);
    }
    return entry;
  });
  context.Announce(db, key, event, true);
}

uint64_t HashDelete(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> fields,
                    std::string_view event) {
  return RemoveElements<Hash, HashOps>(context, db, key, ValueType::kHash, Verb::kHashDel, fields, event);
}

void HashExpire(WriteContext& context, uint32_t db, const Key& key, UnixMillis at,
                std::span<const std::string_view> fields, std::string_view event) {
  if (FindStored(context, db, key) == nullptr || HasOtherType(context, db, key, ValueType::kHash)) return;
  if (at == kNoExpiry) {
    if (!context.Append(db, key.slot, Verb::kHashPersist, event, {key.bytes}, fields)) return;
  } else {
    if (!context.Append(db, key.slot, Verb::kHashPexpireAt, event, {key.bytes, Decimal(at).text()}, fields)) return;
  }
  context.keyspace().db(db).Edit(key, [&](Entry* entry) {
    for (const std::string_view field : fields) entry = HashOps::SetExpiry(entry, field, at, context.limits().hash);
    return entry;
  });
  context.Announce(db, key, event, true);
}

void HashPersist(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> fields,
                 std::string_view event) {
  HashExpire(context, db, key, kNoExpiry, fields, event);
}

}  // namespace skein::storage
