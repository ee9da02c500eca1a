// Reading and writing fields of a hash together with their times to live: HGETEX, HSETEX, HGETDEL.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/commands/hash/hash.h"
#include "node/commands/hash/hash_fields.h"
#include "storage/shard/hash_effects.h"

namespace skein::node {
namespace {

using storage::FoundField;
using storage::Key;
using storage::kNoExpiry;
using storage::UnixMillis;

// The words behind the key.
struct Words {
  Args fields;  // of HSETEX with their values
  // When the fields are to go: not said, at a time, or, in one word, HGETEX's PERSIST and HSETEX's KEEPTTL.
  enum class Expiry { kUnsaid, kAt, kWord } expiry = Expiry::kUnsaid;
  UnixMillis at = kNoExpiry;
  enum class Condition { kNone, kAllThere, kNoneThere } condition = Condition::kNone;
  std::optional<bool> key_exists;  // what NX or XX of Valkey asks for
};

class Parser {
 public:
  Parser(Call* call, bool sets) : call_(*call), sets_(sets) {}

  // False: the error has been written.
  bool Parse(Words* words) {
    for (size_t i = 2; i < call_.argv.size(); ++i) {
      if (!One(&i, words)) return false;
    }
    return !words->fields.empty() || Refuse("ERR missing FIELDS argument");
  }

 private:
  bool Refuse(std::string_view error) {
    call_.reply->Error(error);
    return false;
  }

  // The words from argv[*i] on that belong together; *i is then the last of them.
  bool One(size_t* i, Words* words) {
    const std::string_view word = call_.argv[*i];
    if (IsWord(word, "fields")) return Fields(i, words);
    static constexpr struct {
      std::string_view word;
      bool seconds, absolute;
    } kTimes[] = {{"ex", true, false}, {"px", false, false}, {"exat", true, true}, {"pxat", false, true}};
    for (const auto& time : kTimes) {
      if (!IsWord(word, time.word)) continue;
      if (!FirstExpiry(*words)) return false;
      if (*i + 1 == call_.argv.size()) return Refuse("ERR missing expire time");
      words->expiry = Words::Expiry::kAt;
      const UnixMillis base = time.absolute ? 0 : call_.shard->now();
      return ParseFieldExpiry(call_, call_.argv[++*i], time.seconds, base, &words->at);
    }
    if (IsWord(word, sets_ ? "keepttl" : "persist")) {
      if (!FirstExpiry(*words)) return false;
      words->expiry = Words::Expiry::kWord;
      return true;
    }
    if (const bool exists = IsWord(word, "xx"); sets_ && (exists || IsWord(word, "nx"))) {
      if (words->key_exists == !exists) return Refuse("ERR syntax error");
      words->key_exists = exists;
      return true;
    }
    const bool all = IsWord(word, "fxx");
    if (!sets_ || (!all && !IsWord(word, "fnx"))) return Refuse(std::string("ERR unknown argument: ").append(word));
    if (words->condition != Words::Condition::kNone) {
      return Refuse("ERR Only one of FXX or FNX arguments can be specified");
    }
    words->condition = all ? Words::Condition::kAllThere : Words::Condition::kNoneThere;
    return true;
  }

  bool Fields(size_t* i, Words* words) {
    if (!words->fields.empty()) return Refuse("ERR FIELDS keyword specified multiple times");
    if (*i + 1 == call_.argv.size()) {
      WrongArity(*call_.spec, call_.reply);
      return false;
    }
    return ParseFieldsAmong(call_, sets_ ? 2 : 1, "ERR invalid number of fields", i, &words->fields);
  }

  bool FirstExpiry(const Words& words) {
    if (words.expiry == Words::Expiry::kUnsaid) return true;
    return Refuse(sets_ ? "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
                        : "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified");
  }

  Call& call_;
  const bool sets_;
};

}  // namespace

void RunHgetex(Call& call) {
  Words words;
  if (!MayBeHash(call) || !Parser(&call, /*sets=*/false).Parse(&words)) return;
  const Key key = call.key(1);
  const std::optional<LiveHash> hash = FindToChange(call, key, words.fields);
  const bool at_once = words.expiry == Words::Expiry::kAt && words.at <= call.shard->now();
  ChangedFields changed(words.fields.size());
  call.reply->Array(words.fields.size());
  for (const std::string_view field : words.fields) {
    FoundField found;
    if (!hash || !hash->Find(field, &found) || (at_once && changed.Has(field))) {
      call.reply->Null();
      continue;
    }
    call.reply->Bulk(found.value);
    if (words.expiry == Words::Expiry::kAt || (words.expiry == Words::Expiry::kWord && found.expire_at != kNoExpiry)) {
      changed.Add(field);
    }
  }
  if (words.expiry == Words::Expiry::kAt) {
    SetExpiry(call, key, words.at, changed.names());
  } else if (!changed.names().empty()) {
    storage::HashPersist(call.shard->context(), call.caller.db, key, changed.names(), "hpersist");
  }
}

void RunHsetex(Call& call) {
  Words words;
  if (!Parser(&call, /*sets=*/true).Parse(&words) || !MayBeHash(call)) return;
  const Key key = call.key(1);
  const uint32_t db = call.caller.db;
  std::vector<std::string_view> fields;
  for (size_t i = 0; i < words.fields.size(); i += 2) fields.push_back(words.fields[i]);
  if (words.key_exists && FindToChange(call, key, fields).has_value() != *words.key_exists)
    return call.reply->Integer(0);
  if (words.condition != Words::Condition::kNone) {
    const std::optional<LiveHash> hash = FindToChange(call, key, fields);
    const bool wanted = words.condition == Words::Condition::kAllThere;
    for (const std::string_view field : fields) {
      FoundField found;
      if ((hash && hash->Find(field, &found)) != wanted) return call.reply->Integer(0);
    }
  }
  if (words.expiry == Words::Expiry::kWord) {
    storage::HashSetKeepExpiry(call.shard->context(), db, key, words.fields, "hset");
  } else {
    storage::HashSet(call.shard->context(), db, key, words.fields, "hset");
  }
  if (words.expiry == Words::Expiry::kAt) SetExpiry(call, key, words.at, fields);
  call.reply->Integer(1);
}

void RunHgetdel(Call& call) {
  Args fields;
  if (!MayBeHash(call) || !ParseFieldsAlone(call, &fields)) return;
  const Key key = call.key(1);
  const std::optional<LiveHash> hash = FindToChange(call, key, fields);
  ChangedFields changed(fields.size());
  call.reply->Array(fields.size());
  for (const std::string_view field : fields) {
    FoundField found;
    if (!hash || !hash->Find(field, &found) || changed.Has(field)) {
      call.reply->Null();
      continue;
    }
    call.reply->Bulk(found.value);
    changed.Add(field);
  }
  if (!changed.names().empty())
    storage::HashDelete(call.shard->context(), call.caller.db, key, changed.names(), "hdel");
}

}  // namespace skein::node
