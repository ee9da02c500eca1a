#include "storage/shard/restore_effects.h"

#include <array>
#include <string>

#include "absl/status/statusor.h"
#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/keyspace/keyspace.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {
namespace {

std::string PayloadOf(const Entry& value) {
  IntText scratch;
  RdbItem item;
  SetValue(value, &scratch, &item);
  // The long form needs no newer stream type, so the payload stays within the level of its effect.
  return EncodeDumpPayload(item, {.effort = kCompressInRecords, .backlen = Backlen::kLong});
}

}  // namespace

void RestoreValue(WriteContext& context, uint32_t db, const Key& key, Entry* value, UnixMillis expire_at,
                  std::string_view event, std::string_view payload) {
  std::string written;
  if (payload.empty() && context.RecordsEffects()) payload = written = PayloadOf(*value);
  const Verb verb = RestoreVerbOf(*value);
  const Decimal expiry(expire_at == kNoExpiry ? 0 : expire_at);
  const std::string_view arguments[] = {key.bytes, expiry.text(), payload};
  if (!context.BeginEffect(db, key.slot, verb, event, arguments)) return EntryOps::Free(value);
  context.effect_log().Write(db, SlotIn(db, key.slot), verb, event, arguments, {}, /*disposable=*/!written.empty());
  PutEntry(context, db, key,
           AdoptEntry(context, EntryOps::RenameAs(value, key.bytes), expire_at, context.access().Next(nullptr)));
  context.Announce(db, key, event, true);
}

void RestoreString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                   bool decoded, std::string_view payload) {
  if (StoreSparseString(context, db, key, value, expire_at, "restore")) {
    if (decoded) Discard(value);
    return;
  }
  const Decimal expiry(expire_at == kNoExpiry ? 0 : expire_at);
  const std::string_view all[] = {key.bytes, value, "PXAT", expiry.text()};
  const LoggedEffect::Words arguments(all, expire_at == kNoExpiry ? 2 : 4);
  if (!context.BeginEffect(db, key.slot, Verb::kSet, "restore", arguments)) return;
  PutString(context, db, key, value, expire_at, /*keep_expiry=*/false);
  if (decoded && ShortensValue(value.size()) && context.effect_log().log() != nullptr && !context.clock().replaying) {
    Discard(value);
    std::string written;
    if (payload.empty()) payload = written = PayloadOf(*FindStored(context, db, key));
    context.effect_log().Write(db, SlotIn(db, key.slot), Verb::kRestoreString, "restore",
                               std::array{key.bytes, expiry.text(), payload}, {},
                               /*disposable=*/!written.empty());
  } else {
    context.effect_log().Write(db, SlotIn(db, key.slot), Verb::kSet, "restore", arguments, {}, /*disposable=*/decoded);
  }
  context.Announce(db, key, "restore", true);
}

void StoreResult(WriteContext& context, uint32_t db, const Key& key, Entry* value, std::string_view event,
                 const Formula* formula) {
  if (!LogsFormula(context, db, key, value->memory_usage(), formula))
    return RestoreValue(context, db, key, value, kNoExpiry, event);
  if (!context.Append(db, key.slot, formula->verb, event, {key.bytes}, formula->words)) return EntryOps::Free(value);
  PutEntry(context, db, key, AdoptEntry(context, value, kNoExpiry, context.access().Next(nullptr)));
  context.Announce(db, key, event, true);
}

void RestorePayload(WriteContext& context, uint32_t db, const Key& key, UnixMillis expire_at, std::string_view payload,
                    std::string_view event) {
  PayloadStorage storage;
  const absl::StatusOr<RdbItem> item = DecodeDumpPayload(payload, &storage);
  if (!item.ok()) {
    LOG(ERROR) << "a logged value cannot be read: " << item.status();
    return;
  }
  if (expire_at == 0) expire_at = kNoExpiry;
  if (storage.entry != nullptr)
    return RestoreValue(context, db, key, storage.entry.release(), expire_at, event, payload);
  context.effect_log().NoteLevel(RowOf(Verb::kRestoreString).level);
  RestoreString(context, db, key, item->string, expire_at, /*decoded=*/false, payload);
}

}  // namespace skein::storage
