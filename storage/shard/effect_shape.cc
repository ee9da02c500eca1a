#include "storage/shard/effect_shape.h"

#include <algorithm>
#include <charconv>

namespace skein::storage {
namespace {

// Returns 0 for a malformed word, because skein-aof also describes effects whose arguments have not been checked.
template <typename Integer>
Integer IntegerOrZero(std::string_view word) {
  Integer number = 0;
  std::from_chars(word.data(), word.data() + word.size(), number);
  return number;
}

}  // namespace

EffectShape::Words EffectShape::OtherNames(Words words) const {
  if (others == KeyAccess::kNone || names == Names::kOwn) return {};
  const Words rest = words.subspan(first_other);
  if (names == Names::kRest) return rest;
  return rest.first(names == Names::kOne ? 1 : std::min(rest.size(), IntegerOrZero<size_t>(words[first_other - 1])));
}

EffectKeys EffectShape::Keys(uint32_t db, std::string_view key, Words words) const {
  EffectKeys keys;
  if (!has_key()) return keys;
  keys.push_back({db, key, own});
  if (databases != 0) db = NamedDatabases(words).front();
  if (names == Names::kOwn) keys.push_back({db, key, others});
  for (const std::string_view name : OtherNames(words)) keys.push_back({db, name, others});
  return keys;
}

absl::InlinedVector<uint32_t, 2> EffectShape::NamedDatabases(Words words) const {
  absl::InlinedVector<uint32_t, 2> ids;
  for (const std::string_view id : words.subspan(first_database, databases)) ids.push_back(IntegerOrZero<uint16_t>(id));
  return ids;
}

std::optional<EffectValue> EffectShape::NewValue(Words words) const {
  if (action == EffectAction::kRestore) {
    const auto time = IntegerOrZero<UnixMillis>(words[0]);
    return EffectValue{words[1], true, time == 0 ? kNoExpiry : time};
  }
  if (action != EffectAction::kSetString) return std::nullopt;
  // The words are "value [KEEPTTL | PXAT time]".
  if (words.size() == 2) return EffectValue{words[0], false, std::nullopt};
  return EffectValue{words[0], false, words.size() == 1 ? kNoExpiry : IntegerOrZero<UnixMillis>(words[2])};
}

UnixMillis EffectShape::NewExpiry(Words words) {
  return words.empty() ? kNoExpiry : IntegerOrZero<UnixMillis>(words[0]);
}

}  // namespace skein::storage
