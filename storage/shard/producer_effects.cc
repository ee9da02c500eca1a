#include "storage/shard/producer_effects.h"

#include <string>

#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"

namespace skein::storage {

void ProducersSet(WriteContext& context, uint32_t db, const Key& key, const ProducerSettings& settings) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream)) return;
  if (!context.Append(db, key.slot, Verb::kProducersSet, "",
                      {key.bytes, std::to_string(settings.limits.seconds), std::to_string(settings.limits.messages),
                       std::to_string(settings.added), std::to_string(settings.duplicates)})) {
    return;
  }
  database.Edit(key, at, [&](Entry* entry) {
    const StreamProducers* const before = Stream(*entry).producers();
    if (before != nullptr && before->settings().limits != settings.limits) {
      context.keyspace().FreeLater(StreamOps::RemoveProducers(entry));
    }
    StreamOps::OwnProducers(entry).set_settings(settings);
    return entry;
  });
}

void ProducersRecord(WriteContext& context, uint32_t db, const Key& key, const ProducedMessage& message, StreamId id) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream)) return;
  if (!context.Append(db, key.slot, Verb::kProducersRecord, "",
                      {key.bytes, message.producer, message.name, StreamIdText(id).text()})) {
    return;
  }
  database.Edit(key, at, [&](Entry* entry) {
    StreamOps::OwnProducers(entry).Record(message, id);
    return entry;
  });
}

void ProducersExpire(WriteContext& context, uint32_t db, const Key& key, UnixMillis time, uint64_t limit) {
  Database& database = context.keyspace().db(db);
  const Table::Position at = database.Locate(key);
  if (!at || !HasType(context, *at.entry(), ValueType::kStream) || Stream(*at.entry()).producers() == nullptr) return;
  if (!context.Append(db, key.slot, Verb::kProducersExpire, "",
                      {key.bytes, Decimal(time).text(), Decimal(static_cast<int64_t>(limit)).text()})) {
    return;
  }
  database.Edit(key, at, [&](Entry* entry) {
    StreamOps::OwnProducers(entry).Expire(time, limit);
    return entry;
  });
}

}  // namespace skein::storage
