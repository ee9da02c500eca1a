#include "storage/shard/set_effects.h"

#include <algorithm>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/set.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/remove_elements.h"

namespace skein::storage {

uint64_t SetAdd(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                std::string_view event) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (at) {
    if (!HasType(context, *at.entry(), ValueType::kSet)) return 0;
    const Set present(*at.entry());
    if (std::all_of(members.begin(), members.end(), [&](std::string_view m) { return present.Contains(m); })) return 0;
  }
  if (!context.Append(db, key.slot, Verb::kSetAdd, event, {key.bytes}, members)) return 0;
  uint64_t added = 0;
  const auto add = [&](Entry* entry) {
    for (const std::string_view member : members) {
      bool is_new;
      entry = SetOps::Add(entry, member, context.limits().set, &is_new);
      added += is_new ? 1 : 0;
    }
    return entry;
  };
  if (at) {
    database.Edit(key, at, add);
  } else {
    database.Insert(
        key, add(SetOps::New(key.bytes, kNoExpiry, context.access().Next(nullptr), members, context.limits().set)));
  }
  context.Announce(db, key, event, true);
  return added;
}

uint64_t SetRemove(WriteContext& context, uint32_t db, const Key& key, std::span<const std::string_view> members,
                   std::string_view event) {
  return RemoveElements<Set, SetOps>(context, db, key, ValueType::kSet, Verb::kSetRemove, members, event);
}

}  // namespace skein::storage
