// Fields of hashes that go by themselves: the effects on their times, and their removal. The same sweep forgets the
// expired messages of idempotent producers.
//
// As with keys, a time has passed once it is earlier than now, and only a shard that decides expiry deletes.
#include <algorithm>
#include <string>
#include <vector>

#include "glog/logging.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// ---- Effects -------------------------------------------------------------------------------------------------------

void Shard::HashSetKeepExpiry(uint32_t db, const Key& key, std::span<const std::string_view> words,
                              std::string_view event) {
  if (HoldsOther(db, key, ValueType::kHash)) return;
  // The time that the field has now, if it is still to come.
  const auto time_of = [this](const Entry& entry, std::string_view field) {
    FoundField found;
    return Hash(entry).Find(field, &found) && found.expire_at >= now_ ? found.expire_at : kNoExpiry;
  };
  const Entry* const present = Raw(db, key);
  bool timed = false;
  for (size_t i = 0; present != nullptr && !timed && i + 1 < words.size(); i += 2) {
    timed = time_of(*present, words[i]) != kNoExpiry;
  }
  if (!timed) {
    HashSet(db, key, words, event);
    return;
  }
  if (!Append(db, key.slot, Verb::kHashSetKeep, event, {key.bytes}, words)) return;
  keyspace_->db(db).Edit(key, [&](Entry* entry) {
    for (size_t i = 0; i + 1 < words.size(); i += 2) {
      bool is_new;
      entry = HashOps::Set(entry, {words[i], words[i + 1], time_of(*entry, words[i])}, options_.limits.hash, &is_new);
    }
    return entry;
  });
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::HashExpire(uint32_t db, const Key& key, UnixMillis at, std::span<const std::string_view> fields,
                       std::string_view event) {
  if (Raw(db, key) == nullptr || HoldsOther(db, key, ValueType::kHash)) return;
  if (at == kNoExpiry) {
    if (!Append(db, key.slot, Verb::kHashPersist, event, {key.bytes}, fields)) return;
  } else {
    if (!Append(db, key.slot, Verb::kHashPexpireAt, event, {key.bytes, Decimal(at).text()}, fields)) return;
  }
  keyspace_->db(db).Edit(key, [&](Entry* entry) {
    for (const std::string_view field : fields) entry = HashOps::SetExpiry(entry, field, at, options_.limits.hash);
    return entry;
  });
  Announce(db, key.slot, key.bytes, event, true);
}

void Shard::HashPersist(uint32_t db, const Key& key, std::span<const std::string_view> fields, std::string_view event) {
  HashExpire(db, key, kNoExpiry, fields, event);
}

// ---- Removal -------------------------------------------------------------------------------------------------------

bool Shard::DeletesExpiredFields() const { return deletes_expired_ && level_ >= RowOf(Verb::kHashDel).level; }

void Shard::ExpireFields(uint32_t db, const Key& key, std::span<const std::string_view> fields) {
  const Entry* const entry = Raw(db, key);
  if (entry == nullptr || entry->type() != ValueType::kHash || !DeletesExpiredFields()) return;
  const Hash hash(*entry);
  if (!hash.expires() || pinned_.Contains(key.slot)) return;
  std::vector<std::string_view> passed;
  for (const std::string_view field : fields) {
    FoundField found;
    if (hash.Find(field, &found) && found.expire_at != kNoExpiry && found.expire_at < now_) passed.push_back(field);
  }
  if (!passed.empty()) expired_.fields += HashDelete(db, key, passed, "hexpired");
}

uint32_t Shard::ExpireDueFieldsOf(uint32_t db, const Key& key, const Entry& entry, uint32_t most) {
  std::vector<std::string> names;
  Hash(entry).ForEachDue(now_ - 1, most, [&](const FieldValue& pair) { names.emplace_back(pair.field); });
  DCHECK(!names.empty()) << "nothing is due";
  HashDelete(db, key, std::vector<std::string_view>(names.begin(), names.end()), "hexpired");
  expired_.fields += names.size();
  expired_.active_fields += names.size();
  return static_cast<uint32_t>(names.size());
}

uint32_t Shard::ExpireDueFields(uint32_t db, uint32_t budget) {
  if (!DeletesExpiredFields()) return 0;
  ExpirySchedule::Position& position = expiry_.position(db);
  uint32_t used = 0;
  while (used < budget) {
    const DueIndex::Due due = keyspace_->db(db).part_due_after({position.skipped_at, position.skipped});
    if (due.at == kNoExpiry || due.at >= now_) {
      position.skipped_at = kNoExpiry;
      break;
    }
    const std::string key(due.entry->key());
    const bool stream = due.entry->type() == ValueType::kStream;
    uint32_t gone = 0;
    if (pinned_.Contains(key) || (stream && level_ < RowOf(Verb::kProducersExpire).level)) {
      position.skipped_at = due.at;
      position.skipped = due.entry;
    } else if (IsExpired(*due.entry)) {
      DeleteExpired(db, Key(key));
    } else if (stream) {
      const uint64_t before = Stream(*due.entry).producers()->messages();
      ProducersExpire(db, Key(key), now_, budget - used);
      gone = static_cast<uint32_t>(before - Stream(*due.entry).producers()->messages());
    } else {
      gone = ExpireDueFieldsOf(db, Key(key), *due.entry, budget - used);
    }
    used += std::max(gone, 1u);
  }
  return used;
}

}  // namespace skein::storage
