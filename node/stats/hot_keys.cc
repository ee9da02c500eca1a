#include "node/stats/hot_keys.h"

#include <sys/resource.h>

#include <algorithm>

#include "node/util/clock.h"
#include "node/util/random.h"
#include "storage/base/database_id.h"

namespace skein::node {

HotKeys::Clocks HotKeys::Clocks::Read() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto millis = [](const timeval& t) { return t.tv_sec * int64_t{1000} + t.tv_usec / 1000; };
  return {ReadClockNanos(CLOCK_REALTIME) / 1'000'000, ReadMonoMs(), millis(usage.ru_utime), millis(usage.ru_stime)};
}

void HotKeys::Count(uint32_t loop, uint32_t db, const CommandSpec& spec, Args argv, Cost cost) {
  if (spec.keys.empty()) return;
  Part& part = parts_[loop];
  const storage::MutexLock lock(&part.mutex);
  if (part.tally == nullptr || !active()) return;
  Tally& tally = *part.tally;
  if (!FindKeys(spec, argv, &tally.positions) || tally.positions.empty()) return;
  const Options& options = tally.options;
  tally.all += cost;
  if (!options.slots.empty() &&
      !std::ranges::binary_search(options.slots, storage::KeySlot(db, argv[tally.positions[0]])))
    return;
  tally.selected += cost;
  if (options.sample_ratio > 1 && RandomBelow(static_cast<uint64_t>(options.sample_ratio)) != 0) return;
  tally.sampled += cost;
  const size_t keys = tally.positions.size();
  for (const uint32_t i : tally.positions) {
    if (options.cpu) tally.by_nanos.Add(db, argv[i], cost.nanos / keys);
    if (options.net) tally.by_bytes.Add(db, argv[i], cost.bytes / keys);
  }
}

void HotKeys::Tick() {
  if (!active()) return;
  const storage::MutexLock lock(&mutex_);
  if (!active() || !options_.has_value() || options_->seconds == 0) return;
  if (ReadMonoMs() - started_.mono_ms >= options_->seconds * 1000) StopNow();
}

void HotKeys::StopNow() {
  active_ = false;
  stopped_ = Clocks::Read();
}

bool HotKeys::Start(const Options& options) {
  const storage::MutexLock lock(&mutex_);
  if (active()) return false;
  for (Part& part : parts_) {
    const storage::MutexLock part_lock(&part.mutex);
    part.tally = std::make_unique<Tally>();
    part.tally->options = options;
  }
  options_ = options;
  started_ = Clocks::Read();
  active_ = true;
  return true;
}

bool HotKeys::Stop() {
  const storage::MutexLock lock(&mutex_);
  if (!active()) return false;
  StopNow();
  return true;
}

bool HotKeys::Reset() {
  const storage::MutexLock lock(&mutex_);
  if (active()) return false;
  for (Part& part : parts_) {
    const storage::MutexLock part_lock(&part.mutex);
    part.tally.reset();
  }
  options_.reset();
  return true;
}

std::optional<HotKeys::Report> HotKeys::Get(const Visibility& reader) {
  const storage::MutexLock lock(&mutex_);
  if (!options_.has_value()) return std::nullopt;
  Report report;
  report.options = *options_;
  report.active = active();
  const Clocks end = report.active ? Clocks::Read() : stopped_;
  report.start_unix_ms = started_.unix_ms;
  report.duration_ms = end.mono_ms - started_.mono_ms;
  report.user_ms = end.user_ms - started_.user_ms;
  report.system_ms = end.system_ms - started_.system_ms;
  HeavyHitters by_nanos, by_bytes;
  for (Part& part : parts_) {
    const storage::MutexLock part_lock(&part.mutex);
    report.all += part.tally->all;
    report.selected += part.tally->selected;
    report.sampled += part.tally->sampled;
    by_nanos.Merge(part.tally->by_nanos, reader);
    by_bytes.Merge(part.tally->by_bytes, reader);
  }
  report.by_nanos = by_nanos.Top(static_cast<size_t>(report.options.count));
  report.by_bytes = by_bytes.Top(static_cast<size_t>(report.options.count));
  return report;
}

}  // namespace skein::node
