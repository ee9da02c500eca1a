// Loading what bases and RDB files hold.
#include <vector>

#include "glog/logging.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/value_type.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_listener.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"

namespace skein::storage {

Entry* Shard::Adopt(Entry* entry, UnixMillis expire_at, uint32_t access) const {
  if (entry->type() != ValueType::kString) entry = RowOf(entry->type()).apply_limits(entry, options_.limits);
  entry = EntryOps::WithExpiry(entry, expire_at);
  entry->set_access(access);
  return entry;
}

void Shard::Load(const RdbItem& item, const Key& key) {
  CHECK_LT(item.db, databases());
  listeners_.clear();
  const uint32_t access = item.access != 0 ? item.access : AccessNow(nullptr);
  if (item.entry != nullptr) {
    return PutEntry(item.db, key, Adopt(EntryOps::CopyAs(item.entry, key.bytes), item.expire_at, access));
  }
  Entry* const replaced = keyspace_->db(item.db).Put(key, StringValue::Of(item.string), item.expire_at,
                                                     /*keep_expiry=*/false, access);
  if (replaced != nullptr) keyspace_->FreeLater(replaced);
}

void Shard::LoadItem(const RdbItem& item) { Load(item, Key(item.key)); }

void Shard::LoadItems(std::span<const RdbItem> items) {
  thread_local std::vector<Key> keys;
  keys.clear();
  for (const RdbItem& item : items) keys.emplace_back(item.key);
  // Each stage runs this many items ahead of the next, so that cache misses overlap with the work on other items.
  constexpr size_t kLead = 4;
  for (size_t step = 0; step < items.size() + 3 * kLead; ++step) {
    // These wrap around during the first steps.
    const size_t bucket = step - kLead, entry = step - 2 * kLead, load = step - 3 * kLead;
    if (step < items.size()) Prefetch(items[step].db, keys[step], 0);
    if (bucket < items.size()) {
      const Database& database = keyspace_->db(items[bucket].db);
      database.Prefetch(keys[bucket], 1);
      database.PrefetchForInsert(keys[bucket], items[bucket].expire_at != kNoExpiry);
      PrefetchToRead(items[bucket].entry);
    }
    if (entry < items.size()) Prefetch(items[entry].db, keys[entry], 2);
    if (load < items.size()) Load(items[load], keys[load]);
  }
}

// ---- RESTORE -------------------------------------------------------------------------------------------------------

void Shard::Restore(uint32_t db, const Key& key, Entry* value, UnixMillis expire_at, std::string_view event,
                    std::string_view payload) {
  std::string written;
  if (payload.empty() && RecordsEffects()) {
    IntText scratch;
    RdbItem item;
    SetValue(*value, &scratch, &item);
    payload = written = EncodeDumpPayload(item, {.compress = false});
  }
  if (!Append(db, key.slot, RestoreVerbOf(*value), event,
              {key.bytes, Decimal(expire_at == kNoExpiry ? 0 : expire_at).text(), payload})) {
    return EntryOps::Free(value);
  }
  PutEntry(db, key, Adopt(EntryOps::RenameAs(value, key.bytes), expire_at, AccessNow(nullptr)));
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::ApplyRestore(uint32_t db, const Key& key, UnixMillis expire_at, std::string_view payload,
                         std::string_view event) {
  PayloadStorage storage;
  const absl::StatusOr<RdbItem> item = DecodeDumpPayload(payload, &storage);
  if (!item.ok() || storage.entry == nullptr) {
    LOG(ERROR) << "a logged value cannot be read: " << item.status();
    return;
  }
  Restore(db, key, storage.entry.release(), expire_at == 0 ? kNoExpiry : expire_at, event, payload);
}

}  // namespace skein::storage
