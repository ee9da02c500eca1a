// Argument parsing and lookups for the commands on hash field expiration.
#ifndef SKEIN_NODE_COMMANDS_HASH_HASH_FIELDS_H_
#define SKEIN_NODE_COMMANDS_HASH_HASH_FIELDS_H_

#include <limits>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "node/commands/hash/hash_lookup.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "storage/shard/hash_effects.h"

namespace skein::node {

// The latest expiration time of a field, in the year 4199, as in Redis.
inline constexpr storage::UnixMillis kLastFieldExpiry = (storage::UnixMillis{1} << 46) - 1;

// Reads a time: `text` in seconds or milliseconds, counted from `base`. False: the error has been written.
inline bool ParseFieldExpiry(Call& call, std::string_view text, bool seconds, storage::UnixMillis base,
                             storage::UnixMillis* at) {
  const int64_t unit = seconds ? 1000 : 1;
  if (!ParseInt64(text, at)) {
    call.reply->NotAnInteger();
  } else if (*at < 0) {
    call.reply->Error("ERR invalid expire time, must be >= 0");
  } else if (*at > kLastFieldExpiry / unit || *at * unit > kLastFieldExpiry - base) {
    InvalidExpireTime(call);
  } else {
    *at = *at * unit + base;
    return true;
  }
  return false;
}

// Parses "FIELDS numfields field ..." when nothing else follows the key. On failure, writes the error reply.
inline bool ParseFieldsAlone(Call& call, Args* fields) {
  int64_t count = 0;
  *fields = call.argv.subspan(4);
  if (!IsWord(call.argv[2], "fields")) {
    call.reply->Error("ERR Mandatory argument FIELDS is missing or not at the right position");
  } else if (!ParseInt64(call.argv[3], &count) || count < 1) {
    call.reply->Error("ERR Number of fields must be a positive integer");
  } else if (static_cast<uint64_t>(count) != fields->size()) {
    call.reply->Error("ERR The `numfields` parameter must match the number of arguments");
  } else {
    return true;
  }
  return false;
}

// Parses "FIELDS numfields field ..." at argv[*i] when options may follow, and leaves *i at its last argument. Each
// field takes `words` arguments. `wrong_count` is the error for a numfields that is not a positive integer. On failure,
// writes the error reply.
inline bool ParseFieldsAmong(Call& call, size_t words, std::string_view wrong_count, size_t* i, Args* fields) {
  int64_t count = 0;
  if (!ParseInt64(call.argv[*i + 1], &count) || count < 1 || count > std::numeric_limits<int>::max()) {
    call.reply->Error(wrong_count);
    return false;
  }
  const size_t first = *i + 2;
  const size_t all = static_cast<size_t>(count) * words;
  if (all > call.argv.size() - first) {
    call.reply->Error("ERR wrong number of arguments");
    return false;
  }
  *fields = call.argv.subspan(first, all);
  *i = first + all - 1;
  return true;
}

// Replies WRONGTYPE and returns false if the key has another type. Redis checks this before parsing other arguments.
inline bool MayBeHash(Call& call) {
  bool refused;
  AsHash(call, FindToWrite(call, call.key(1)), &refused);
  return !refused;
}

// Deletes the expired ones among `fields`, and returns the hash if it still exists.
inline std::optional<LiveHash> FindToChange(Call& call, const storage::Key& key, Args fields) {
  call.shard->expiration().ExpireFields(call.caller.db, key, fields);
  const storage::Entry* const entry = call.shard->Find(call.caller.db, key, Touch::kNo);
  if (entry == nullptr) return std::nullopt;
  return LiveHash(call, *entry);
}

// Sets the expiration time of existing fields, or deletes them if that time has passed.
inline void SetExpiry(Call& call, const storage::Key& key, storage::UnixMillis at, Args fields) {
  if (fields.empty()) return;
  if (at <= call.shard->now()) {
    const uint64_t deleted = storage::HashDelete(call.shard->context(), call.caller.db, key, fields, "hdel");
    call.shard->expiration().AddStats({.fields = deleted});
  } else {
    storage::HashExpire(call.shard->context(), call.caller.db, key, at, fields, "hexpire");
  }
}

// The distinct fields that a command changes. A command may name a field twice.
class ChangedFields {
 public:
  // `named`: the number of fields in the command.
  explicit ChangedFields(size_t named) : several_(named > 1) {}
  bool Has(std::string_view field) const { return several_ && seen_.contains(field); }
  void Add(std::string_view field) {
    if (several_ && !seen_.insert(field).second) return;
    names_.push_back(field);
  }
  Args names() const { return names_; }

 private:
  const bool several_;
  std::unordered_set<std::string_view> seen_;
  std::vector<std::string_view> names_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_HASH_HASH_FIELDS_H_
