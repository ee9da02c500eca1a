// Writes a storage shard's effects to its log, shows them to listeners, and counts them. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_EFFECT_LOG_H_
#define SKEIN_STORAGE_SHARD_EFFECT_LOG_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "storage/base/types.h"
#include "storage/log/effect.h"
#include "storage/shard/shard_clock.h"

namespace skein::storage {

class DeferredEffects;
class EffectListener;
class EffectSink;
class KeyObserver;
class Log;
enum class Verb : uint8_t;

class EffectLog {
 public:
  // `log` and `clock` must outlive this object. If `log` is null, nothing is written and LSNs stay 0.
  EffectLog(Log* log, const ShardClock* clock);
  ~EffectLog();

  Log* log() const { return log_; }
  // Call this between commands. The new log, which may be null, continues the LSNs of the old one.
  void set_log(Log* log);
  // For a lane: takes the settings of the shard's own EffectLog, but writes the records for its log to `staged`.
  void Follow(const EffectLog& owner, EffectSink* staged);
  // Takes over the counts of a lane.
  void Merge(EffectLog* lane);
  // Call these between commands.
  void AddListener(std::unique_ptr<EffectListener> listener);
  void RemoveListeners();
  bool has_listeners() const { return !listeners_.empty(); }
  // See Shard::ObserveKeys.
  void set_key_observer(KeyObserver* observer) { key_observer_ = observer; }
  // Whether the log or a listener reads the arguments of effects.
  bool ReadsArguments() const { return (log_ != nullptr && !clock_.replaying) || !listeners_.empty(); }

  // Allows the log to read large arguments, other than keys, with CopyOnce. The arguments must stay on the heap until
  // EndRecord.
  void AddDisposable(std::span<const std::string_view> arguments);
  bool IsDisposable(std::string_view bytes) const;

  // Counts an effect and shows it to the listeners, before the change.
  void Begin(uint32_t db, Verb verb, std::string_view event, LoggedEffect::Words arguments, LoggedEffect::Words rest);
  // Adds an effect to the open record, unless the effect is being replayed. This may be called after the change.
  void Write(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words arguments,
             LoggedEffect::Words rest, bool disposable);
  // Begin, then Write.
  void Append(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words arguments,
              LoggedEffect::Words rest);
  // Returns the end LSN of the record, or 0 if it has no effects.
  Lsn EndRecord();
  void EndReplayedRecord() {
    if (!listeners_.empty() || key_observer_ != nullptr) EndListenersRecord();
  }

  // The highest record level that the whole replica group can read. Callers must not use effects of a higher level.
  void set_level(uint8_t level) { level_ = level; }
  uint8_t level() const { return level_; }
  // The highest level that has been written or replayed.
  uint8_t highest_level() const { return highest_level_; }
  void NoteLevel(uint8_t level) { highest_level_ = std::max(highest_level_, level); }

  // The change counter for save points. Each effect and each flushed key counts as one change.
  uint64_t changes() const { return changes_; }
  void CountChanges(uint64_t count) { changes_ += count; }
  // Counts all effects since changes() returned `before` as a single change.
  void CountAsOneChange(uint64_t before) { changes_ = changes_ == before ? before : before + 1; }

 private:
  void EndListenersRecord();

  Log* log_;
  EffectSink* sink_;  // log_, except in a lane
  const ShardClock& clock_;
  std::vector<std::unique_ptr<EffectListener>> listeners_;
  KeyObserver* key_observer_ = nullptr;
  std::unique_ptr<DeferredEffects> deferred_;  // from AddDisposable until EndRecord
  uint64_t changes_ = 0;
  uint8_t level_ = kEffectLevel;
  uint8_t highest_level_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EFFECT_LOG_H_
