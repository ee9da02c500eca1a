// Hash lookups that hide expired fields.
#ifndef SKEIN_NODE_COMMANDS_HASH_HASH_LOOKUP_H_
#define SKEIN_NODE_COMMANDS_HASH_HASH_LOOKUP_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/commands/lookup.h"
#include "storage/keyspace/hash.h"

namespace skein::node {

// A hash as a command sees it. Expired fields count as missing, although only the primary deletes them.
class LiveHash {
 public:
  LiveHash(const Call& call, const storage::Entry& entry)
      : hash_(entry), entry_(&entry), shard_(call.shard), db_(call.caller.db) {}

  bool Find(std::string_view field, storage::FoundField* found) const {
    return hash_.Find(field, found) && IsLive(*found);
  }
  template <typename F>
  void ForEach(F&& fn) const {
    hash_.ForEach([&](const storage::FieldValue& pair) {
      if (IsLive(pair)) fn(pair);
    });
  }
  // How many fields ForEach shows.
  uint64_t Count() const {
    if (!hash_.expires()) return hash_.size();
    uint64_t count = 0;
    ForEach([&](const storage::FieldValue&) { ++count; });
    return count;
  }
  bool IsLive(const storage::FieldValue& pair) const {
    if (pair.expire_at == storage::kNoExpiry || pair.expire_at >= shard_->now()) return true;
    shard_->expiration().OmitExpired(db_, *entry_, pair.field);
    return false;
  }
  // Whether any field may have an expiration time.
  bool timed() const { return hash_.expires(); }
  const storage::Hash& all() const { return hash_; }

 private:
  const storage::Hash hash_;
  const storage::Entry* const entry_;
  storage::Shard* const shard_;
  const uint32_t db_;
};

// Returns nullopt if `entry` is null or not a hash. In the latter case, sets *refused and replies WRONGTYPE.
inline std::optional<LiveHash> AsHash(Call& call, const storage::Entry* entry, bool* refused) {
  *refused = entry != nullptr && entry->type() != storage::ValueType::kHash;
  if (*refused) call.reply->WrongType();
  if (entry == nullptr || *refused) return std::nullopt;
  return LiveHash(call, *entry);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_HASH_HASH_LOOKUP_H_
