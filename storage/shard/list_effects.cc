#include "storage/shard/list_effects.h"

#include <algorithm>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/list.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"

namespace skein::storage {
namespace {

Decimal Text(uint64_t number) { return Decimal(static_cast<int64_t>(number)); }

// Changes the list in this place. Whether nothing is left of it.
template <typename F>
bool Shrink(Database* database, const Key& key, const Table::Position& at, F&& change) {
  bool last = false;
  database->Edit(key, at, [&](Entry* entry) {
    entry = change(entry);
    last = List(*entry).size() == 0;
    return entry;
  });
  return last;
}

}  // namespace

uint64_t ListPush(WriteContext& context, uint32_t db, const Key& key, ListEnd end,
                  std::span<const std::string_view> elements) {
  const bool left = end == ListEnd::kLeft;
  const std::string_view event = left ? "lpush" : "rpush";
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (at && !HasType(context, *at.entry(), ValueType::kList)) return 0;
  if (!context.Append(db, key.slot, left ? Verb::kListPushLeft : Verb::kListPushRight, event, {key.bytes}, elements))
    return 0;
  uint64_t size = 0;
  const auto push = [&](Entry* entry) {
    entry = ListOps::Push(entry, end, elements, context.limits().list);
    size = List(*entry).size();
    return entry;
  };
  if (at) {
    database.Edit(key, at, push);
  } else {
    database.Insert(key, push(ListOps::New(key.bytes, kNoExpiry, context.access().Next(nullptr), elements)));
  }
  context.Announce(db, key, event, true);
  return size;
}

void ListPop(WriteContext& context, uint32_t db, const Key& key, ListEnd end, uint64_t count) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kList)) return;
  const uint64_t size = List(*at.entry()).size();
  count = std::min(count, size);
  if (count == 0) return;
  const bool left = end == ListEnd::kLeft;
  const std::string_view event = left ? "lpop" : "rpop";
  if (!context.Append(db, key.slot, left ? Verb::kListPopLeft : Verb::kListPopRight, event,
                      {key.bytes, Text(count).text()})) {
    return;
  }
  const uint64_t first = left ? 0 : size - count;
  const bool last = Shrink(&database, key, at, [&](Entry* entry) {
    return ListOps::Erase(entry, first, first + count, context.limits().list,
                          [&context](Entry* removed) { context.keyspace().FreeLater(removed); });
  });
  AnnounceShrunk(context, db, key, event, last);
}

void ListSet(WriteContext& context, uint32_t db, const Key& key, uint64_t index, std::string_view element) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kList) || index >= List(*at.entry()).size()) return;
  if (!context.Append(db, key.slot, Verb::kListSet, "lset", {key.bytes, Text(index).text(), element})) return;
  database.Edit(key, at, [&](Entry* entry) { return ListOps::Set(entry, index, element, context.limits().list); });
  context.Announce(db, key, "lset", true);
}

void ListInsert(WriteContext& context, uint32_t db, const Key& key, uint64_t index, std::string_view element) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kList) || index > List(*at.entry()).size()) return;
  if (!context.Append(db, key.slot, Verb::kListInsert, "linsert", {key.bytes, Text(index).text(), element})) return;
  database.Edit(key, at, [&](Entry* entry) { return ListOps::Insert(entry, index, element, context.limits().list); });
  context.Announce(db, key, "linsert", true);
}

uint64_t ListRemove(WriteContext& context, uint32_t db, const Key& key, int64_t count, std::string_view element) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kList)) return 0;
  // What would change nothing is not logged.
  const List list(*at.entry());
  const ListElement wanted = ListElement::Of(element);
  bool found = false;
  const auto differs = [&](const ListElement& shown) { return !(found = shown == wanted); };
  count < 0 ? list.ForEachBackwards(0, list.size(), differs) : list.ForEach(0, list.size(), differs);
  if (!found) return 0;
  if (!context.Append(db, key.slot, Verb::kListRemove, "lrem", {key.bytes, Decimal(count).text(), element})) return 0;
  uint64_t gone = 0;
  const bool last = Shrink(&database, key, at, [&](Entry* entry) {
    return ListOps::Remove(
        entry, count, element, context.limits().list,
        [&context](Entry* removed) { context.keyspace().FreeLater(removed); }, &gone);
  });
  AnnounceShrunk(context, db, key, "lrem", last);
  return gone;
}

void ListTrim(WriteContext& context, uint32_t db, const Key& key, uint64_t first, uint64_t last) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kList)) return;
  if (!context.Append(db, key.slot, Verb::kListTrim, "ltrim", {key.bytes, Text(first).text(), Text(last).text()}))
    return;
  const uint64_t size = List(*at.entry()).size();
  const uint64_t end = first > last ? 0 : std::min(last, size - 1) + 1;
  const uint64_t begin = std::min(first, end);
  const bool none = Shrink(&database, key, at, [&](Entry* entry) {
    const auto free = [&context](Entry* removed) { context.keyspace().FreeLater(removed); };
    if (end < size) entry = ListOps::Erase(entry, end, size, context.limits().list, free);
    return begin == 0 ? entry : ListOps::Erase(entry, 0, begin, context.limits().list, free);
  });
  AnnounceShrunk(context, db, key, "ltrim", none);
}

}  // namespace skein::storage
