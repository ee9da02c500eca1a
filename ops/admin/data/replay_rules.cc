#include "ops/admin/data/replay_rules.h"

#include <algorithm>
#include <initializer_list>
#include <set>

#include "ops/admin/data/command_table.h"

namespace skein::admin {
namespace {

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> choices) {
  return std::ranges::find(choices, word) != choices.end();
}

// XADD or XTRIM. A primary makes trimming exact but keeps its LIMIT, which a client may not send then.
Words RepeatedStreamWrite(Words words) {
  for (size_t at = 2; at < words.size();) {
    const std::string option = Lowercase(words[at]);
    const std::string_view next = at + 1 < words.size() ? words[at + 1] : "";
    // An idempotent XADD depends on the time, and such trimming on how Redis has divided the stream into blocks.
    if (option.starts_with("idmp") || option == "acked" || next == "~") return {};
    if (option == "limit" && !next.empty()) {
      words.erase(words.begin() + at, words.begin() + at + 2);
    } else if (IsAnyOf(option, {"maxlen", "minid"})) {
      at += next == "=" ? 3 : 2;
    } else if (IsAnyOf(option, {"nomkstream", "keepref", "delref"})) {
      ++at;
    } else {
      break;
    }
  }
  return words;
}

// It must not create the filter, because the target may have other defaults.
Words RepeatedBloomWrite(const std::string& name, Words words) {
  if (words.size() < 3) return {};
  if (name != "bf.insert") words.insert(words.begin() + 2, "ITEMS");
  words.insert(words.begin() + 2, "NOCREATE");
  words[0] = "BF.INSERT";
  return words;
}

}  // namespace

Words RepeatedForm(const std::string& name, const Words& words, std::string_view key) {
  static const std::vector<std::string_view> kList = Split(
      "append bitfield setbit setrange hdel hincrby hmset hset hsetnx linsert lpop lpush lpushx lrem lset ltrim rpop "
      "rpush rpushx sadd srem xack xackdel xclaim xdel xdelex xgroup xnack xsetid zadd zincrby zpopmax zpopmin zrem "
      "zremrangebylex zremrangebyrank zremrangebyscore",
      " ");
  static const std::set<std::string_view> kRepeatable(kList.begin(), kList.end());
  if (kRepeatable.contains(name)) return words;
  if (IsAnyOf(name, {"xadd", "xtrim"})) return RepeatedStreamWrite(words);
  if (IsAnyOf(name, {"bf.add", "bf.madd", "bf.insert"})) return RepeatedBloomWrite(name, words);
  if (IsAnyOf(name, {"del", "unlink"})) return {"UNLINK", key};
  // It is propagated only if it has moved the member.
  if (name == "smove" && words.size() == 4) return {key == words[2] ? "SADD" : "SREM", key, words[3]};
  return {};
}

std::optional<ListMove> AsListMove(const std::string& name, const Words& words) {
  if (name == "rpoplpush" && words.size() == 3) return ListMove{"RPOP", "LPUSH"};
  if (name != "lmove" || words.size() != 5) return std::nullopt;
  return ListMove{Lowercase(words[3]) == "left" ? "LPOP" : "RPOP", Lowercase(words[4]) == "left" ? "LPUSH" : "RPUSH"};
}

bool ChangesOnlyExpiry(const std::string& name) {
  return IsAnyOf(name, {"expire", "expireat", "pexpire", "pexpireat", "persist"});
}

Words ChangedFields(const std::string& name, const Words& words) {
  size_t first = 2;
  if (IsAnyOf(name, {"hsetex", "hgetex", "hgetdel", "hpexpireat", "hpersist"})) {
    while (first < words.size() && Lowercase(words[first]) != "fields") ++first;
    first += 2;
  } else if (!IsAnyOf(name, {"hset", "hmset", "hsetnx", "hincrby", "hdel"})) {
    return {};
  }
  const size_t step = IsAnyOf(name, {"hset", "hmset", "hsetnx", "hincrby", "hsetex"}) ? 2 : 1;
  Words fields;
  for (size_t i = first; i < words.size(); i += step) fields.push_back(words[i]);
  return fields;
}

}  // namespace skein::admin
