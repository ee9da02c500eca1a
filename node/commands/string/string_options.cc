#include "node/commands/string/string_options.h"

#include <xxhash.h>

#include <charconv>
#include <limits>
#include <memory>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"

namespace skein::node {

using storage::Entry;
using storage::IntText;
using storage::kNoExpiry;
using storage::UnixMillis;

// ---- Conditions ----------------------------------------------------------------------------------------------------

uint64_t ValueDigest(const Entry& entry) {
  if (!entry.in_pieces()) {
    IntText scratch;
    const std::string_view value = entry.string(&scratch);
    return XXH3_64bits(value.data(), value.size());
  }
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state(XXH3_createState(), XXH3_freeState);
  XXH3_64bits_reset(state.get());
  entry.ForEachPart(0, entry.string_size(),
                    [&](std::string_view part) { XXH3_64bits_update(state.get(), part.data(), part.size()); });
  return XXH3_64bits_digest(state.get());
}

bool ValueCondition::Read(std::string_view word) {
  constexpr std::pair<std::string_view, Kind> kWords[] = {{"ifeq", Kind::kEqual},
                                                          {"ifne", Kind::kNotEqual},
                                                          {"ifdeq", Kind::kDigestEqual},
                                                          {"ifdne", Kind::kDigestNotEqual}};
  for (const auto& [name, is] : kWords) {
    if (!IsWord(word, name)) continue;
    kind = is;
    return true;
  }
  return false;
}

bool ValueCondition::Holds(Call& call, const Entry* entry, bool* refused) const {
  *refused = false;
  if (kind == Kind::kNone) return true;
  const bool digest = kind == Kind::kDigestEqual || kind == Kind::kDigestNotEqual;
  uint64_t wanted = 0;
  if (digest) {
    constexpr size_t kDigits = 16;
    const char* const end = operand.data() + operand.size();
    const auto [at, error] = std::from_chars(operand.data(), end, wanted, 16);
    *refused = operand.empty() || operand.size() > kDigits || at != end || error != std::errc();
    if (*refused) {
      call.reply->Error("ERR a digest has up to 16 hexadecimal digits, as DIGEST gives it");
      return false;
    }
  }
  bool equal = false;
  if (entry != nullptr && digest) {
    equal = ValueDigest(*entry) == wanted;
  } else if (entry != nullptr && entry->string_size() == operand.size()) {
    equal = true;
    size_t at = 0;
    entry->ForEachPart(0, operand.size(), [&](std::string_view part) {
      equal = equal && part == operand.substr(at, part.size());
      at += part.size();
    });
  }
  return equal == (kind == Kind::kEqual || kind == Kind::kDigestEqual);
}

// ---- Options -------------------------------------------------------------------------------------------------------

bool SetOptions::TakeExpire(std::string_view number, bool in_seconds, bool is_absolute) {
  // One of another kind that was given before excludes it.
  if (keepttl || persist || (has_expire() && (seconds != in_seconds || absolute != is_absolute))) return false;
  expire = number;
  seconds = in_seconds;
  absolute = is_absolute;
  return true;
}

bool SetOptions::Take(Args argv, size_t* i, SetWords words) {
  const std::string_view word = argv[*i];
  const bool sets = words == SetWords::kSet || words == SetWords::kMsetex;
  const bool free = condition.kind == ValueCondition::Kind::kNone;
  if (sets && IsWord(word, "nx")) return nx = !xx && free;
  if (sets && IsWord(word, "xx")) return xx = !nx && free;
  if (words == SetWords::kSet && IsWord(word, "get")) return get = true;
  if (sets && IsWord(word, "keepttl")) return keepttl = !has_expire();
  if (!sets && IsWord(word, "persist")) return persist = !has_expire() && !enx;
  if (words == SetWords::kIncrex && IsWord(word, "enx")) return enx = !persist;
  if (*i + 1 == argv.size()) return false;
  if (words == SetWords::kSet && free && !nx && !xx && condition.Read(word)) {
    condition.operand = argv[++*i];
    return true;
  }
  if (IsWord(word, "ex")) return TakeExpire(argv[++*i], true, false);
  if (IsWord(word, "px")) return TakeExpire(argv[++*i], false, false);
  if (IsWord(word, "exat")) return TakeExpire(argv[++*i], true, true);
  if (IsWord(word, "pxat")) return TakeExpire(argv[++*i], false, true);
  return false;
}

bool SetOptions::TakeAll(Args argv, size_t first, SetWords words) {
  for (size_t i = first; i < argv.size(); ++i) {
    if (!Take(argv, &i, words)) return false;
  }
  return true;
}

std::optional<UnixMillis> SetOptions::ExpireTime(Call& call) const {
  if (!has_expire()) return kNoExpiry;
  return node::ExpireTime(call, expire, seconds, absolute);
}

std::optional<UnixMillis> ExpireTime(Call& call, std::string_view text, bool seconds, bool absolute) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  int64_t at = 0;
  if (!ParseInt64(text, &at)) {
    call.reply->NotAnInteger();
    return std::nullopt;
  }
  if (at <= 0 || (seconds && at > kMax / 1000)) {
    InvalidExpireTime(call);
    return std::nullopt;
  }
  if (seconds) at *= 1000;
  if (!absolute) {
    if (at > kMax - call.shard->now()) {
      InvalidExpireTime(call);
      return std::nullopt;
    }
    at += call.shard->now();
  }
  return at;
}

}  // namespace skein::node
