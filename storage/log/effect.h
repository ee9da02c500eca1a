// An effect as it is logged: its name, its keyspace event if that is not the default, and its arguments.
#ifndef SKEIN_STORAGE_LOG_EFFECT_H_
#define SKEIN_STORAGE_LOG_EFFECT_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>

#include "storage/base/database_id.h"

namespace skein::storage {

// The highest record level that this release writes and reads. A record's header states the level needed to read it.
//   0  strings, keys and databases
//   1  the other types; names of events; serialized values
//   2  function libraries; streams
//   3  consumer groups; idempotent producers
//   4  JSON documents; Bloom filters
//   5  formulas; compressed strings. No key needs this level: it only shortens records
//   6  whole databases; definitions of search indexes
inline constexpr uint8_t kEffectLevel = 6;
inline constexpr uint8_t kFormulaLevel = 5;

// The level of an effect of `level` in the database `db`.
constexpr uint8_t LevelIn(uint32_t db, uint8_t level) { return IsWhole(db) ? kWholeDatabaseLevel : level; }

// Owns nothing: its creator keeps the viewed memory alive.
struct LoggedEffect {
  using Words = std::span<const std::string_view>;

  LoggedEffect(std::string_view effect, std::string_view its_event, Words some, Words others, uint8_t needs)
      : name(effect), event(its_event), arguments(some), rest(others), level(needs) {}
  // Name and arguments, of level 0.
  // NOLINTNEXTLINE(google-explicit-constructor): an effect is its words
  LoggedEffect(std::initializer_list<std::string_view> words)
      : name(*words.begin()), arguments(words.begin() + 1, words.size() - 1) {}

  size_t words() const { return 1 + arguments.size() + rest.size(); }
  template <typename F>
  void ForEachArgument(F&& fn) const {
    for (const std::string_view word : arguments) fn(word);
    for (const std::string_view word : rest) fn(word);
  }

  std::string_view name;
  std::string_view event;  // empty: the effect's default event
  Words arguments, rest;   // `rest` follows `arguments`
  uint8_t level = 0;
  bool disposable = false;  // the log may read the arguments with CopyOnce
};

// Between the name of an effect and that of its event.
inline constexpr char kEventMark = ':';

// The event of a change that observers see but that has no keyspace notification.
inline constexpr std::string_view kSilentEvent = "silent";

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_EFFECT_H_
