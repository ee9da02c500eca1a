#include "storage/shard/effect_log.h"

#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/keyspace/key_observer.h"
#include "storage/log/deferred_effects.h"
#include "storage/log/log.h"
#include "storage/shard/effect_listener.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

EffectLog::EffectLog(Log* log, const ShardClock* clock) : log_(log), sink_(log), clock_(*clock) {}

EffectLog::~EffectLog() = default;

void EffectLog::set_log(Log* log) { sink_ = log_ = log; }

void EffectLog::Follow(const EffectLog& owner, EffectSink* staged) {
  log_ = owner.log_;
  sink_ = staged;
  level_ = owner.level_;
}

void EffectLog::Merge(EffectLog* lane) {
  changes_ += std::exchange(lane->changes_, 0);
  NoteLevel(std::exchange(lane->highest_level_, 0));
}

void EffectLog::AddListener(std::unique_ptr<EffectListener> listener) { listeners_.push_back(std::move(listener)); }

void EffectLog::RemoveListeners() { listeners_.clear(); }

[[gnu::noinline]] void EffectLog::EndListenersRecord() {
  if (key_observer_ != nullptr) key_observer_->OnRecordEnd();
  std::erase_if(listeners_, [](const auto& listener) { return !listener->OnRecordEnd(); });
}

void EffectLog::AddDisposable(std::span<const std::string_view> arguments) {
  for (const std::string_view argument : arguments) {
    if (argument.size() < kLeastReleased) continue;
    if (deferred_ == nullptr) deferred_ = std::make_unique<DeferredEffects>();
    deferred_->AddDisposable(argument);
  }
}

bool EffectLog::IsDisposable(std::string_view bytes) const {
  return deferred_ != nullptr && deferred_->IsDisposable(bytes);
}

void EffectLog::Begin(uint32_t db, Verb verb, std::string_view event, LoggedEffect::Words arguments,
                      LoggedEffect::Words rest) {
  ++changes_;
  for (const auto& listener : listeners_) listener->OnEffect(db, verb, event, arguments, rest);
  if (clock_.replaying) NoteLevel(RowOf(verb).level);
}

void EffectLog::Write(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words arguments,
                      LoggedEffect::Words rest, bool disposable) {
  if (log_ == nullptr || clock_.replaying) return;
  const EffectRow& row = RowOf(verb);
  // An older member is not served while an index exists, and gets a snapshot after the last one has been dropped.
  DCHECK(row.level <= level_ || verb == Verb::kIndexDelete || verb == Verb::kIndexClear)
      << row.name << " is not known to all of the group";
  const bool usual = event == row.event;
  const uint8_t level = LevelIn(db, usual ? row.level : std::max<uint8_t>(row.level, 1));
  NoteLevel(level);
  LoggedEffect effect(row.name, usual ? std::string_view() : event, arguments, rest, level);
  // Keys are still needed afterwards.
  const auto releases = [&] {
    return row.shape.has_key() && !row.shape.writes_other_keys() && arguments.front().size() <= kKeptByCopyOnce;
  };
  effect.disposable = disposable && releases();
  if (deferred_ != nullptr) [[unlikely]]
    return deferred_->Append(*log_, db, slot, effect, releases());
  sink_->AppendEffect(db, slot, effect);
}

[[gnu::flatten]] void EffectLog::Append(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                                        LoggedEffect::Words arguments, LoggedEffect::Words rest) {
  Begin(db, verb, event, arguments, rest);
  Write(db, slot, verb, event, arguments, rest, /*disposable=*/false);
}

Lsn EffectLog::EndRecord() {
  if (!listeners_.empty() || key_observer_ != nullptr) [[unlikely]]
    EndListenersRecord();
  if (deferred_ != nullptr) [[unlikely]] {
    if (log_ != nullptr) deferred_->End(*log_);
    deferred_.reset();
  }
  return log_ == nullptr ? 0 : sink_->EndRecord(clock_.RealTime());
}

}  // namespace skein::storage
