// What an effect works on: the tables of a storage shard, and everything that must learn of a change to them. Thread:
// the shard's.
//
// Effects (*_effects.h) are the only code that changes data. Commands choose them; recovery and replicas replay them
// from records. An effect is deterministic: it uses absolute times and makes no random choice. It calls Append, changes
// the tables, and calls Announce.
//
// The comment on an effect quotes its logged form. `event` names its keyspace event, here and on replicas. The caller
// of a typed effect has checked that the key has that type or does not exist.
#ifndef SKEIN_STORAGE_SHARD_WRITE_CONTEXT_H_
#define SKEIN_STORAGE_SHARD_WRITE_CONTEXT_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string_view>

#include "storage/base/types.h"
#include "storage/keyspace/limits.h"
#include "storage/log/effect.h"
#include "storage/shard/access_tracker.h"
#include "storage/shard/effect_log.h"
#include "storage/shard/notifier.h"
#include "storage/shard/shard_clock.h"
#include "storage/shard/slot_guard.h"
#include "storage/shard/slot_migration.h"

namespace skein::storage {

class BackgroundFree;

// An effect that computes a key's new value from other keys (formulas.h). The shard logs it in place of a large value
// if every copy will get the same result.
struct Formula {
  Verb verb;
  std::span<const std::string_view> words;    // the arguments after the key
  std::span<const std::string_view> sources;  // the source keys among `words`
};

struct ShardOptions {
  uint32_t index = 0;
  uint32_t count = 1;
  uint32_t databases = 16;
  // Frees flushed tables and large values on a background thread. It may serve many shards, and must outlive them. If
  // it is null, Shard::Housekeep frees the tables and values incrementally.
  BackgroundFree* background_free = nullptr;
  ValueLimits limits = {};
};

class WriteContext {
 public:
  // `log` outlives this, and may be null. A lane passes the `shared` keyspace of its shard.
  WriteContext(const ShardOptions& options, Log* log, Keyspace* shared = nullptr);
  ~WriteContext();
  WriteContext(const WriteContext&) = delete;
  WriteContext& operator=(const WriteContext&) = delete;

  // Logs an effect. Call it before the change, so that the arguments may point into what the change frees. Returns
  // false if the slot guard refuses the effect; then nothing may change.
  [[nodiscard, gnu::always_inline]] bool Append(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                                                std::initializer_list<std::string_view> arguments,
                                                LoggedEffect::Words rest = {}) {
    slot = SlotOfEffect(db, slot);
    if (!Admit(db, slot, verb, arguments, rest)) return false;
    effect_log_.Append(db, slot, verb, event, arguments, rest);
    return true;
  }
  // Like Append, but leaves EffectLog::Write to the caller.
  [[nodiscard]] bool BeginEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                                 LoggedEffect::Words arguments);
  // Notifies the observers, after the change.
  void Announce(uint32_t db, const Key& key, std::string_view event, bool exists) {
    notifier_.Announce({db, SlotIn(db, key.slot), key.bytes, event, exists});
  }
  // If false, nothing reads the arguments of effects, so they need not be formatted.
  bool RecordsEffects() const { return migration_.running_export() != nullptr || effect_log_.ReadsArguments(); }

  const ShardOptions& options() const { return options_; }
  // The size limits of compact encodings, such as hash-max-listpack-entries.
  const ValueLimits& limits() const { return options_.limits; }
  void set_limits(const ValueLimits& limits) { options_.limits = limits; }

  Keyspace& keyspace() { return *keyspace_; }
  const Keyspace& keyspace() const { return *keyspace_; }
  ShardClock& clock() { return clock_; }
  const ShardClock& clock() const { return clock_; }
  SlotGuard& slot_guard() { return slot_guard_; }
  EffectLog& effect_log() { return effect_log_; }
  const EffectLog& effect_log() const { return effect_log_; }
  SlotMigration& migration() { return migration_; }
  const SlotMigration& migration() const { return migration_; }
  Notifier& notifier() { return notifier_; }
  AccessTracker& access() { return access_; }
  const AccessTracker& access() const { return access_; }

 private:
  [[gnu::always_inline]] bool Admit(uint32_t db, uint16_t slot, Verb verb, LoggedEffect::Words arguments,
                                    LoggedEffect::Words rest) {
    if (!slot_guard_.Allows(slot)) return false;
    notifier_.BeforeChange(db);
    if (migration_.running_export() != nullptr) [[unlikely]]
      migration_.ExportEffect(clock_.now, db, slot, verb, arguments, rest);
    return true;
  }

  ShardOptions options_;
  const std::unique_ptr<Keyspace> owned_keyspace_;
  Keyspace* const keyspace_;
  SlotMigration migration_;
  Notifier notifier_;
  ShardClock clock_;
  SlotGuard slot_guard_;
  EffectLog effect_log_;
  AccessTracker access_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_WRITE_CONTEXT_H_
