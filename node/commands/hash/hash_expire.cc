// Times to live of the fields of a hash: HEXPIRE and its relatives, HTTL and its relatives, HPERSIST.
#include <cstdint>
#include <string>

#include "node/commands/hash/hash.h"
#include "node/commands/hash/hash_fields.h"
#include "storage/shard/hash_effects.h"

namespace skein::node {
namespace {

using storage::FoundField;
using storage::Key;
using storage::kNoExpiry;
using storage::UnixMillis;

enum class Condition { kNone, kNx, kXx, kGt, kLt };

// A field without a time lives for ever: later than any time.
bool ConditionHolds(Condition condition, UnixMillis current, UnixMillis at) {
  switch (condition) {
    case Condition::kNone:
      return true;
    case Condition::kNx:
      return current == kNoExpiry;
    case Condition::kXx:
      return current != kNoExpiry;
    case Condition::kGt:
      return current != kNoExpiry && at > current;
    case Condition::kLt:
      return current == kNoExpiry || at < current;
  }
  return false;
}

// The words behind the time, in any order. False: the error has been written.
bool ParseRest(Call& call, Condition* condition, Args* fields) {
  static constexpr struct {
    std::string_view word;
    Condition condition;
  } kConditions[] = {{"nx", Condition::kNx}, {"xx", Condition::kXx}, {"gt", Condition::kGt}, {"lt", Condition::kLt}};
  *condition = Condition::kNone;
  bool several = false;
  for (size_t i = 3; i < call.argv.size(); ++i) {
    if (IsWord(call.argv[i], "fields")) {
      const char* const wrong = !fields->empty() ? "ERR FIELDS keyword specified multiple times"
                                : i + 2 >= call.argv.size()
                                    ? "ERR FIELDS requires at least numfields and one field argument"
                                    : nullptr;
      if (wrong != nullptr) {
        call.reply->Error(wrong);
        return false;
      }
      if (!ParseFieldsAmong(call, 1, "ERR Parameter `numFields` should be greater than 0", &i, fields)) return false;
      continue;
    }
    bool known = false;
    for (const auto& row : kConditions) {
      if (!IsWord(call.argv[i], row.word)) continue;
      known = true;
      several = several || (*condition != Condition::kNone && *condition != row.condition);
      *condition = row.condition;
    }
    if (known) continue;
    call.reply->Error(std::string("ERR unknown argument: ").append(call.argv[i]));
    return false;
  }
  if (fields->empty()) {
    call.reply->Error("ERR missing FIELDS argument");
  } else if (several) {
    call.reply->Error("ERR Multiple condition flags specified");
  }
  return !fields->empty() && !several;
}

void Expire(Call& call, bool seconds, bool absolute) {
  constexpr int64_t kNoField = -2, kNotAllowed = 0, kSet = 1, kDeleted = 2;
  if (!MayBeHash(call)) return;
  const UnixMillis now = call.shard->now();
  UnixMillis at;
  Condition condition;
  Args fields;
  if (!ParseFieldExpiry(call, call.argv[2], seconds, absolute ? 0 : now, &at)) return;
  if (!ParseRest(call, &condition, &fields)) return;
  const Key key = call.key(1);
  const std::optional<LiveHash> hash = FindToChange(call, key, fields);
  const bool past = at <= now;
  ChangedFields changed(fields.size());
  call.reply->Array(fields.size());
  for (const std::string_view field : fields) {
    FoundField found;
    const bool again = changed.Has(field);
    if (!hash || !hash->Find(field, &found) || (again && past)) {
      call.reply->Integer(kNoField);
    } else if (!ConditionHolds(condition, again ? at : found.expire_at, at)) {
      call.reply->Integer(kNotAllowed);
    } else {
      changed.Add(field);
      call.reply->Integer(past ? kDeleted : kSet);
    }
  }
  SetExpiry(call, key, at, changed.names());
}

// HTTL and its relatives: when a field goes, or how long it has (`left`).
void TimeToLive(Call& call, bool seconds, bool left) {
  constexpr int64_t kNoField = -2, kForEver = -1;
  bool refused;
  const std::optional<LiveHash> hash = AsHash(call, FindToRead(call, call.key(1)), &refused);
  Args fields;
  if (refused || !ParseFieldsAlone(call, &fields)) return;
  call.reply->Array(fields.size());
  for (const std::string_view field : fields) {
    FoundField found;
    if (!hash || !hash->Find(field, &found)) {
      call.reply->Integer(kNoField);
    } else if (found.expire_at == kNoExpiry) {
      call.reply->Integer(kForEver);
    } else {
      const int64_t millis = found.expire_at - (left ? call.shard->now() : 0);
      call.reply->Integer(seconds ? (millis + 999) / 1000 : millis);
    }
  }
}

}  // namespace

void RunHexpire(Call& call) { Expire(call, /*seconds=*/true, /*absolute=*/false); }

void RunHpexpire(Call& call) { Expire(call, /*seconds=*/false, /*absolute=*/false); }

void RunHexpireat(Call& call) { Expire(call, /*seconds=*/true, /*absolute=*/true); }

void RunHpexpireat(Call& call) { Expire(call, /*seconds=*/false, /*absolute=*/true); }

void RunHttl(Call& call) { TimeToLive(call, /*seconds=*/true, /*left=*/true); }

void RunHpttl(Call& call) { TimeToLive(call, /*seconds=*/false, /*left=*/true); }

void RunHexpiretime(Call& call) { TimeToLive(call, /*seconds=*/true, /*left=*/false); }

void RunHpexpiretime(Call& call) { TimeToLive(call, /*seconds=*/false, /*left=*/false); }

void RunHpersist(Call& call) {
  constexpr int64_t kNoField = -2, kForEver = -1, kPersists = 1;
  Args fields;
  if (!MayBeHash(call) || !ParseFieldsAlone(call, &fields)) return;
  const Key key = call.key(1);
  const std::optional<LiveHash> hash = FindToChange(call, key, fields);
  ChangedFields changed(fields.size());
  call.reply->Array(fields.size());
  for (const std::string_view field : fields) {
    FoundField found;
    if (!hash || !hash->Find(field, &found)) {
      call.reply->Integer(kNoField);
    } else if (found.expire_at == kNoExpiry || changed.Has(field)) {
      call.reply->Integer(kForEver);
    } else {
      changed.Add(field);
      call.reply->Integer(kPersists);
    }
  }
  if (!changed.names().empty())
    storage::HashPersist(call.shard->context(), call.caller.db, key, changed.names(), "hpersist");
}

}  // namespace skein::node
