// The part of an effect's row that says what the effect reads and writes. Tools that read the log use it instead of the
// names of effects, so that a new effect needs no change in them. Any thread.
#ifndef SKEIN_STORAGE_SHARD_EFFECT_SHAPE_H_
#define SKEIN_STORAGE_SHARD_EFFECT_SHAPE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "storage/base/types.h"

namespace skein::storage {

enum class EffectScope : uint8_t {
  kKeys,       // the keys that EffectShape::Keys lists; the effect's first argument is its own key
  kDatabases,  // all keys that the storage shard has in one, two or all databases
  kLibraries,  // the function libraries
  kIndexes,    // the definitions of search indexes
};

// The changes that a reader can make without decoding a value. Every other change is kOther, and needs the row's Apply.
enum class EffectAction : uint8_t {
  kOther,
  kSetString,  // see EffectShape::NewValue
  kRestore,    // see EffectShape::NewValue
  kDelete,
  kSetExpiry,  // see EffectShape::NewExpiry
  kTransfer,   // the second key gets the value and expiry of the first, which is deleted if the effect writes it
  kFlushDatabase,
  kFlushAll,
  kSwapDatabases,  // see EffectShape::NamedDatabases
};

// An effect reads a key if its result can depend on the key's earlier value or expiry.
enum class KeyAccess : uint8_t { kNone, kRead, kWrite, kReadWrite };

struct EffectKey {
  uint32_t db;  // the database ID (storage/base/database_id.h)
  std::string_view name;
  KeyAccess access;

  bool read() const { return access != KeyAccess::kWrite; }
  bool written() const { return access != KeyAccess::kRead; }
};
using EffectKeys = absl::InlinedVector<EffectKey, 2>;

// A whole value that an effect carries.
struct EffectValue {
  std::string_view bytes;
  bool is_payload = false;              // `bytes` is a DUMP payload instead of a string
  std::optional<UnixMillis> expire_at;  // empty if the key keeps its expiry
};

// In the methods, `words` are the arguments after the effect's own key. Their number must be one that the row allows.
struct EffectShape {
  using Words = std::span<const std::string_view>;

  // Where the names of the other keys are.
  enum class Names : uint8_t {
    kOne,      // the word at `first_other`
    kRest,     // all words from `first_other` on
    kCounted,  // as many words from `first_other` on as the preceding word says
    kOwn,      // nowhere: the other key has the same name in another database
  };

  EffectScope scope = EffectScope::kKeys;
  EffectAction action = EffectAction::kOther;
  KeyAccess own = KeyAccess::kReadWrite;
  KeyAccess others = KeyAccess::kNone;
  Names names = Names::kOne;
  uint8_t first_other = 0;
  // The range of words that are database IDs. If there is one, the other keys are in that database.
  uint8_t first_database = 0, databases = 0;

  constexpr bool has_key() const { return scope == EffectScope::kKeys; }
  constexpr bool changes_definitions() const {
    return scope == EffectScope::kLibraries || scope == EffectScope::kIndexes;
  }
  constexpr bool writes_other_keys() const { return others == KeyAccess::kWrite || others == KeyAccess::kReadWrite; }

  // The words that are names of keys.
  Words OtherNames(Words words) const;
  // Returns the effect's own key and then the others, or none outside EffectScope::kKeys. A key can occur twice.
  EffectKeys Keys(uint32_t db, std::string_view key, Words words) const;
  absl::InlinedVector<uint32_t, 2> NamedDatabases(Words words) const;
  // Empty unless the action is kSetString or kRestore.
  std::optional<EffectValue> NewValue(Words words) const;
  // For kSetExpiry. Returns kNoExpiry if the effect removes the expiry.
  static UnixMillis NewExpiry(Words words);
};

// The shapes that the table of effects uses.
namespace shapes {

using enum KeyAccess;
using enum EffectShape::Names;

inline constexpr EffectShape kModify{};
inline constexpr EffectShape kSet{.action = EffectAction::kSetString};
inline constexpr EffectShape kRestore{.action = EffectAction::kRestore, .own = kWrite};
inline constexpr EffectShape kDelete{.action = EffectAction::kDelete, .own = kWrite};
inline constexpr EffectShape kExpiry{.action = EffectAction::kSetExpiry};
inline constexpr EffectShape kRename{.action = EffectAction::kTransfer, .others = kWrite};
inline constexpr EffectShape kMove{.action = EffectAction::kTransfer, .others = kWrite, .names = kOwn, .databases = 1};
inline constexpr EffectShape kCopy{
    .action = EffectAction::kTransfer, .own = kRead, .others = kWrite, .first_database = 2, .databases = 1};
inline constexpr EffectShape kFromOne{.own = kWrite, .others = kRead};
inline constexpr EffectShape kFromAll{.own = kWrite, .others = kRead, .names = kRest};
inline constexpr EffectShape kFromAllButFirst{.own = kWrite, .others = kRead, .names = kRest, .first_other = 1};
inline constexpr EffectShape kFromCounted{.own = kWrite, .others = kRead, .names = kCounted, .first_other = 1};
inline constexpr EffectShape kMerge{.others = kRead, .names = kRest};
inline constexpr EffectShape kFlushDb{.scope = EffectScope::kDatabases, .action = EffectAction::kFlushDatabase};
inline constexpr EffectShape kFlushAll{.scope = EffectScope::kDatabases, .action = EffectAction::kFlushAll};
inline constexpr EffectShape kSwapDb{
    .scope = EffectScope::kDatabases, .action = EffectAction::kSwapDatabases, .databases = 2};
inline constexpr EffectShape kLibraries{.scope = EffectScope::kLibraries};
inline constexpr EffectShape kIndexes{.scope = EffectScope::kIndexes};

}  // namespace shapes
}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EFFECT_SHAPE_H_
