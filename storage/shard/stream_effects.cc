#include "storage/shard/stream_effects.h"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"

namespace skein::storage {

void StreamAdd(WriteContext& context, uint32_t db, const Key& key, StreamId id,
               std::span<const std::string_view> arguments) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (at && !HasType(context, *at.entry(), ValueType::kStream)) return;
  if (id <= (at ? Stream(*at.entry()).counters().last_id : StreamId())) return;
  if (!context.Append(db, key.slot, Verb::kStreamAdd, "xadd", {key.bytes, StreamIdText(id).text()}, arguments)) return;
  const auto add = [&](Entry* entry) {
    StreamOps::Add(entry, id, arguments);
    return entry;
  };
  if (at) {
    database.Edit(key, at, add);
  } else {
    database.Insert(key, add(StreamOps::New(key.bytes, context.access().Next(nullptr))));
  }
  context.Announce(db, key, "xadd", true);
}

uint64_t StreamDelete(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamId> ids) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream)) return 0;
  // By index, from the newest on: deleting one does not move those that are still to go.
  std::map<uint64_t, StreamIdText, std::greater<>> found;
  const Stream stream(*at.entry());
  for (const StreamId id : ids) {
    if (const std::optional<uint64_t> index = stream.IndexOf(id)) found.try_emplace(*index, id);
  }
  if (found.empty()) return 0;
  std::vector<std::string_view> arguments;
  arguments.reserve(found.size());
  for (const auto& [index, id] : found) arguments.push_back(id.text());
  if (!context.Append(db, key.slot, Verb::kStreamDelete, "xdel", {key.bytes}, arguments)) return 0;
  database.Edit(key, at, [&](Entry* entry) {
    for (const auto& [index, id] : found) StreamOps::Delete(entry, index);
    return entry;
  });
  context.Announce(db, key, "xdel", true);
  return found.size();
}

void StreamTrimRuns(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamRun> runs) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream) || runs.empty()) return;
  if (runs.back().index + runs.back().count > Stream(*at.entry()).size()) return;
  std::vector<std::string> texts;
  if (context.RecordsEffects()) {
    for (const StreamRun& run : runs) texts.insert(texts.end(), {std::to_string(run.index), std::to_string(run.count)});
  }
  const std::vector<std::string_view> arguments(texts.begin(), texts.end());
  if (!context.Append(db, key.slot, Verb::kStreamTrimRuns, "xtrim", {key.bytes}, arguments)) return;
  database.Edit(key, at, [&](Entry* entry) {
    // From the newest on: removing a run does not move those that are still to go.
    for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
      Entry* const removed = StreamOps::RemoveRange(entry, run->index, run->index + run->count);
      if (removed != nullptr) context.keyspace().FreeLater(removed);
    }
    return entry;
  });
  context.Announce(db, key, "xtrim", true);
}

void StreamTrim(WriteContext& context, uint32_t db, const Key& key, uint64_t count) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream)) return;
  const uint64_t size = Stream(*at.entry()).size();
  if (size <= count) return;
  if (!context.Append(db, key.slot, Verb::kStreamTrim, "xtrim",
                      {key.bytes, "MAXLEN", Decimal(static_cast<int64_t>(count)).text()})) {
    return;
  }
  database.Edit(key, at, [&](Entry* entry) {
    if (Entry* const removed = StreamOps::RemoveOldest(entry, size - count)) context.keyspace().FreeLater(removed);
    return entry;
  });
  context.Announce(db, key, "xtrim", true);
}

void StreamSetCounters(WriteContext& context, uint32_t db, const Key& key, const StreamCounters& counters) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream) || counters.last_id < Stream(*at.entry()).highest_id())
    return;
  if (!context.Append(
          db, key.slot, Verb::kStreamSetCounters, "xsetid",
          {key.bytes, StreamIdText(counters.last_id).text(), "ENTRIESADDED", std::to_string(counters.entries_added),
           "MAXDELETEDID", StreamIdText(counters.max_deleted_id).text()})) {
    return;
  }
  database.Edit(key, at, [&](Entry* entry) {
    StreamOps::SetCounters(entry, counters);
    return entry;
  });
  context.Announce(db, key, "xsetid", true);
}

}  // namespace skein::storage
