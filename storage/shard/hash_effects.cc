// The effects on hashes; those on times at which fields go are in hash_expiry.cc.
#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/log.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/remove_elements.h"
#include "storage/shard/shard.h"

namespace skein::storage {

uint64_t Shard::HashSet(uint32_t db, const Key& key, std::span<const std::string_view> words, std::string_view event) {
  Database& database = keyspace_->db(db);
  const Table::Position at = database.Locate(key);
  if (at && !Holds(*at.entry(), ValueType::kHash)) return 0;
  if (!Append(db, key.slot, Verb::kHashSet, event, {key.bytes}, words)) return 0;
  uint64_t added = 0;
  const auto set = [&](Entry* entry) {
    for (size_t i = 0; i + 1 < words.size(); i += 2) {
      bool is_new;
      entry = HashOps::Set(entry, {words[i], words[i + 1], kNoExpiry}, options_.limits.hash, &is_new);
      added += is_new ? 1 : 0;
    }
    return entry;
  };
  if (at) {
    database.Edit(key, at, set);
  } else {
    database.Insert(key, set(HashOps::New(key.bytes, kNoExpiry, AccessNow(nullptr), words)));
  }
  Announce(db, key.slot, key.bytes, event, true);
  return added;
}

uint64_t Shard::HashDelete(uint32_t db, const Key& key, std::span<const std::string_view> fields,
                           std::string_view event) {
  return RemoveElements<Hash, HashOps>(db, key, ValueType::kHash, Verb::kHashDel, fields, event);
}

}  // namespace skein::storage
