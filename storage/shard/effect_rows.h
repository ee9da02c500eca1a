// The table of effects, used both to log and to replay them. storage/FORMAT.md specifies their forms.
#ifndef SKEIN_STORAGE_SHARD_EFFECT_ROWS_H_
#define SKEIN_STORAGE_SHARD_EFFECT_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string_view>

#include "storage/base/types.h"
#include "storage/shard/effect_shape.h"

namespace skein::storage {

class Entry;
class Shard;
struct ModuleEffect;
enum class ModuleId : uint8_t;

enum class Verb : uint8_t {
  kSet,
  kAppend,
  kSetRange,
  kDel,
  kPexpireAt,
  kPersist,
  kRename,
  kMove,
  kCopy,
  kRestore,
  kFlushDb,
  kFlushAll,
  kSwapDb,
  kHashSet,
  kHashSetKeep,
  kHashDel,
  kHashPexpireAt,
  kHashPersist,
  kSetAdd,
  kSetRemove,
  kListPushLeft,
  kListPushRight,
  kListPopLeft,
  kListPopRight,
  kListSet,
  kListInsert,
  kListRemove,
  kListTrim,
  kSortedSetAdd,
  kSortedSetRemove,
  kSortedSetRemoveRange,
  kLibrarySet,
  kLibraryReset,
  kLibraryDelete,
  kStreamAdd,
  kStreamDelete,
  kStreamTrim,
  kStreamSetCounters,
  kRestoreStream,
  kGroupCreate,
  kGroupSetPosition,
  kGroupDestroy,
  kGroupPutConsumer,
  kGroupDeleteConsumer,
  kGroupRead,
  kGroupAcknowledge,
  kGroupRelease,
  kGroupAcknowledgeOldest,
  kStreamTrimRuns,
  kRestoreGroups,
  kProducersSet,
  kProducersRecord,
  kProducersExpire,
  kRestoreString,
  kSetUnion,
  kSetIntersection,
  kSetDifference,
  kSortedSetUnion,
  kSortedSetIntersection,
  kSortedSetDifference,
  kSortedSetRange,
  kBitOperation,
  kHllUnion,
  kSort,
  kIndexSet,
  kIndexDelete,
  kIndexClear,
  kFirstOfModules = 128,  // storage/shard/module_rows.h numbers the rest
};

// An effect from a record, with validated arguments.
struct AppliedEffect {
  uint32_t db;
  const Key& key;
  std::span<const std::string_view> words;  // the arguments after the key
  std::string_view event;
};

struct EffectRow {
  static constexpr size_t kAny = std::numeric_limits<size_t>::max();

  std::string_view name;
  // The default keyspace event, which is not logged. It is empty if the effect has no event or chooses its own.
  std::string_view event;
  uint8_t level;       // the record level that introduced the effect (storage/log/effect.h)
  EffectShape shape;   // the effect's scope, and the keys that it reads and writes
  size_t least, most;  // the number of arguments after the key
  // Returns an error message, or null for valid arguments. May itself be null.
  const char* (*check)(std::span<const std::string_view> words, uint32_t databases);
  void (*apply)(Shard& shard, const AppliedEffect& effect);
  // Set, instead of `check` and `apply`, for an effect that a module type defines.
  const ModuleEffect* module_effect = nullptr;
  ModuleId module = {};

  // The number of words before the arguments: the name and, if the effect has one, its own key.
  size_t head_words() const { return shape.has_key() ? 2 : 1; }
  // Whether the effect can consist of so many words, including its name.
  bool Takes(size_t words) const { return words >= head_words() + least && words - head_words() <= most; }
  const char* Check(std::span<const std::string_view> words, uint32_t databases) const;
  void Apply(Shard& shard, const AppliedEffect& effect) const;
};

const EffectRow& RowOf(Verb verb);
// Returns the variant of RESTORE that has the record level needed to read this value. The value must not be a string.
Verb RestoreVerbOf(const Entry& value);
// Returns null if no effect has this name.
const EffectRow* FindEffect(std::string_view name);
// Makes FindEffect find one more row, until it is called with null. No other thread may use the table during the call.
void SetEffectForTest(const EffectRow* row);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EFFECT_ROWS_H_
