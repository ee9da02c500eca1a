// Loading what bases and RDB files hold.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/prefetcher.h"
#include "storage/keyspace/value_type.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_listener.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {
namespace {

std::string PayloadOf(const Entry& value) {
  IntText scratch;
  RdbItem item;
  SetValue(value, &scratch, &item);
  return EncodeDumpPayload(item, {.effort = kCompressInRecords});
}

}  // namespace

Entry* Shard::Adopt(Entry* entry, UnixMillis expire_at, uint32_t access) const {
  if (entry->type() != ValueType::kString) entry = RowOf(entry->type()).apply_limits(entry, options_.limits);
  entry = EntryOps::WithExpiry(entry, expire_at);
  entry->set_access(access);
  return entry;
}

void Shard::Load(const RdbItem& item, const Key& key) {
  CHECK_LT(item.db, databases());
  listeners_.clear();
  const uint32_t access = AccessOfLoaded(item.use);
  if (item.entry != nullptr) {
    return PutEntry(item.db, key, Adopt(EntryOps::CopyAs(item.entry, key.bytes), item.expire_at, access));
  }
  Entry* const replaced = keyspace_->db(item.db).Put(key, StringValue::Of(item.string), item.expire_at,
                                                     /*keep_expiry=*/false, access);
  if (replaced != nullptr) keyspace_->FreeLater(replaced);
}

void Shard::LoadItem(const RdbItem& item) { Load(item, Key(item.key)); }

void Shard::LoadItems(std::span<const RdbItem> items) {
  constexpr size_t kTogether = 32;
  thread_local std::vector<Key> keys;
  thread_local Prefetcher prefetcher;
  for (size_t first = 0; first < items.size(); first += kTogether) {
    const std::span<const RdbItem> some = items.subspan(first, std::min(kTogether, items.size() - first));
    keys.clear();
    for (const RdbItem& item : some) {
      const Key& key = keys.emplace_back(item.key);
      Prefetch(item.db, key, &prefetcher);
      PrefetchToRead(item.entry);
    }
    prefetcher.Run();
    for (size_t i = 0; i < some.size(); ++i) {
      keyspace_->db(some[i].db).PrefetchForInsert(keys[i], some[i].expire_at != kNoExpiry);
    }
    for (size_t i = 0; i < some.size(); ++i) Load(some[i], keys[i]);
  }
}

void Shard::Restore(uint32_t db, const Key& key, Entry* value, UnixMillis expire_at, std::string_view event,
                    std::string_view payload) {
  std::string written;
  if (payload.empty() && RecordsEffects()) {
    payload = written = PayloadOf(*value);
  } else if (!payload.empty() && !applying_ && RecordsEffects() && !EveryReleaseReads(payload)) {
    payload = written = DowngradePayload(payload, IsDisposable(payload));
  }
  const Verb verb = RestoreVerbOf(*value);
  const Decimal expiry(expire_at == kNoExpiry ? 0 : expire_at);
  const std::string_view words[] = {key.bytes, expiry.text(), payload};
  if (!BeginEffect(db, key.slot, verb, event, words)) return EntryOps::Free(value);
  LogEffect(db, key.slot, verb, event, words, {}, /*disposable=*/!written.empty());
  PutEntry(db, key, Adopt(EntryOps::RenameAs(value, key.bytes), expire_at, AccessNow(nullptr)));
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::RestoreString(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at, bool decoded,
                          std::string_view payload) {
  if (StoreSparseString(*this, db, key, value, expire_at, "restore")) {
    if (decoded) Discard(value);
    return;
  }
  const Decimal expiry(expire_at == kNoExpiry ? 0 : expire_at);
  const std::string_view all[] = {key.bytes, value, "PXAT", expiry.text()};
  const LoggedEffect::Words words(all, expire_at == kNoExpiry ? 2 : 4);
  if (!BeginEffect(db, key.slot, Verb::kSet, "restore", words)) return;
  PutText(db, key, value, expire_at, /*keep_expiry=*/false);
  if (decoded && Shortens(value.size()) && log_ != nullptr && !applying_) {
    Discard(value);
    std::string written;
    if (payload.empty()) payload = written = PayloadOf(*Raw(db, key));
    LogEffect(db, key.slot, Verb::kRestoreString, "restore", std::array{key.bytes, expiry.text(), payload}, {},
              /*disposable=*/!written.empty());
  } else {
    LogEffect(db, key.slot, Verb::kSet, "restore", words, {}, /*disposable=*/decoded);
  }
  Announce(db, key.slot, key.bytes, "restore", true);
}

void Shard::StoreResult(uint32_t db, const Key& key, Entry* value, std::string_view event, const Formula* formula) {
  if (!LogsFormula(db, key, value->memory_usage(), formula)) return Restore(db, key, value, kNoExpiry, event);
  if (!Append(db, key.slot, formula->verb, event, {key.bytes}, formula->words)) return EntryOps::Free(value);
  PutEntry(db, key, Adopt(value, kNoExpiry, AccessNow(nullptr)));
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::ApplyRestore(uint32_t db, const Key& key, UnixMillis expire_at, std::string_view payload,
                         std::string_view event) {
  PayloadStorage storage;
  const absl::StatusOr<RdbItem> item = DecodeDumpPayload(payload, &storage);
  if (!item.ok()) {
    LOG(ERROR) << "a logged value cannot be read: " << item.status();
    return;
  }
  if (expire_at == 0) expire_at = kNoExpiry;
  if (storage.entry != nullptr) return Restore(db, key, storage.entry.release(), expire_at, event, payload);
  highest_level_ = std::max(highest_level_, RowOf(Verb::kRestoreString).level);
  RestoreString(db, key, item->string, expire_at, /*decoded=*/false, payload);
}

}  // namespace skein::storage
