// The hash commands that write.
#include <cmath>
#include <cstdint>
#include <string>

#include "node/commands/hash/hash.h"
#include "node/commands/hash/hash_lookup.h"
#include "node/commands/parse.h"
#include "storage/shard/hash_effects.h"

namespace skein::node {
namespace {

using storage::FoundField;
using storage::Key;

// Whether the key may take fields: it holds a hash, or nothing. *hash: that, if there is one. `asked`: the fields that
// the command looks at before it changes them.
bool FindHash(Call& call, const Key& key, std::optional<LiveHash>* hash, Args asked = {}) {
  bool refused;
  const storage::Entry* entry = FindToWrite(call, key);
  if (entry != nullptr && !asked.empty()) {
    call.shard->expiration().ExpireFields(call.caller.db, key, asked);
    entry = call.shard->Find(call.caller.db, key, Touch::kNo);
  }
  if (std::optional<LiveHash> found = AsHash(call, entry, &refused)) hash->emplace(*found);
  return !refused;
}

// HSET and HMSET. False: the reply is an error.
bool SetFields(Call& call, uint64_t* added) {
  if (call.argv.size() % 2 != 0) {
    WrongArity(*call.spec, call.reply);
    return false;
  }
  const Key key = call.key(1);
  std::optional<LiveHash> hash;
  if (!FindHash(call, key, &hash)) return false;
  *added = storage::HashSet(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "hset");
  return true;
}

}  // namespace

void RunHset(Call& call) {
  uint64_t added = 0;
  if (SetFields(call, &added)) call.reply->Integer(static_cast<int64_t>(added));
}

void RunHmset(Call& call) {
  uint64_t added = 0;
  if (SetFields(call, &added)) call.reply->Ok();
}

void RunHsetnx(Call& call) {
  const Key key = call.key(1);
  std::optional<LiveHash> hash;
  if (!FindHash(call, key, &hash, call.argv.subspan(2, 1))) return;
  FoundField found;
  if (hash && hash->Find(call.argv[2], &found)) return call.reply->Integer(0);
  storage::HashSet(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "hset");
  call.reply->Integer(1);
}

void RunHdel(Call& call) {
  const Key key = call.key(1);
  std::optional<LiveHash> hash;
  if (!FindHash(call, key, &hash)) return;
  if (!hash) return call.reply->Integer(0);
  call.reply->Integer(static_cast<int64_t>(
      storage::HashDelete(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "hdel")));
}

void RunHincrby(Call& call) {
  int64_t by = 0;
  if (!ParseInt64(call.argv[3], &by)) return call.reply->NotAnInteger();
  const Key key = call.key(1);
  std::optional<LiveHash> hash;
  if (!FindHash(call, key, &hash, call.argv.subspan(2, 1))) return;
  FoundField found;
  int64_t value = 0;
  if (hash && hash->Find(call.argv[2], &found) && !ParseInt64(found.value, &value)) {
    return call.reply->Error("ERR hash value is not an integer");
  }
  if (__builtin_add_overflow(value, by, &value)) {
    return call.reply->Error("ERR increment or decrement would overflow");
  }
  const std::string text = std::to_string(value);
  const std::string_view pair[] = {call.argv[2], text};
  storage::HashSetKeepExpiry(call.shard->context(), call.caller.db, key, pair, "hincrby");
  call.reply->Integer(value);
}

void RunHincrbyfloat(Call& call) {
  long double by = 0;
  if (!ParseLongDouble(call.argv[3], &by)) return call.reply->Error("ERR value is not a valid float");
  if (std::isnan(by) || std::isinf(by)) return call.reply->Error("ERR value is NaN or Infinity");
  const Key key = call.key(1);
  std::optional<LiveHash> hash;
  if (!FindHash(call, key, &hash, call.argv.subspan(2, 1))) return;
  FoundField found;
  long double value = 0;
  if (hash && hash->Find(call.argv[2], &found) && !ParseLongDouble(found.value, &value)) {
    return call.reply->Error("ERR hash value is not a float");
  }
  value += by;
  if (std::isnan(value) || std::isinf(value)) {
    return call.reply->Error("ERR increment would produce NaN or Infinity");
  }
  const std::string text = FormatLongDouble(value);
  const std::string_view pair[] = {call.argv[2], text};
  storage::HashSetKeepExpiry(call.shard->context(), call.caller.db, key, pair, "hincrbyfloat");
  call.reply->Bulk(text);
}

}  // namespace skein::node
