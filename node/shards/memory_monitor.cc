#include "node/shards/memory_monitor.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "node/util/allocator.h"
#include "node/util/clock.h"
#include "storage/base/address_space.h"

namespace skein::node {

absl::Status MemoryMonitor::Start() {
  return ReadAllocator().has_value() ? thread_.Start("memory-monitor", [this] { Run(); }) : absl::OkStatus();
}

MemoryMonitor::~MemoryMonitor() {
  stop_ = true;
  parker_.Wake(storage::Parker::kPause);
  thread_.Join();
}

void MemoryMonitor::Check() {
  check_ = true;
  parker_.Wake(storage::Parker::kSleep);
}

uint64_t MemoryMonitor::Measure() {
  const uint64_t count = measurements() + 2;  // the next one may have begun already
  for (uint64_t wanted = wanted_; wanted < count && !wanted_.compare_exchange_weak(wanted, count);) {
  }
  parker_.Wake(storage::Parker::kSleep);
  return count;
}

void MemoryMonitor::Publish(uint64_t allocated, uint64_t fragmented) {
  allocated_.store(allocated, std::memory_order_relaxed);
  fragmented_.store(fragmented, std::memory_order_relaxed);
  measurements_.fetch_add(1, std::memory_order_release);
}

void MemoryMonitor::Run() {
  constexpr std::chrono::milliseconds kPeriod{1000}, kRest{4};
  // Large values are freed in the background, some time after the command that has deleted them.
  constexpr int64_t kActiveMs = 3000, kIdlePeriodMs = 10'000;
  uint64_t measured_resident = 0;
  int64_t measured_ms = ReadMonoMs();
  while (!stop_) {
    const bool requested = check_.exchange(false);
    const int64_t now_ms = ReadMonoMs();
    const bool active = now_ms < active_ms_.load(std::memory_order_relaxed) + kActiveMs;
    const uint64_t resident = ResidentBytes();
    measured_resident = std::min(measured_resident, resident);
    if (measurements() < wanted_ || resident >= measured_resident + Step(maxmemory_) ||
        now_ms >= measured_ms + (active ? kPeriod.count() : kIdlePeriodMs)) {
      TakeMeasurement(resident);
      measured_resident = ResidentBytes();
      measured_ms = ReadMonoMs();
    } else if (!active) {
      storage::MeasureAddressSpace();  // a changed limit must not wait for the next measurement
    }
    // The rest limits how often Check can wake this thread.
    parker_.Prepare(storage::Parker::kPause);
    stop_ || !requested || measurements() < wanted_ ? parker_.Cancel() : parker_.Park(kRest);
    parker_.Prepare(storage::Parker::kSleep);
    stop_ || check_ || measurements() < wanted_ ? parker_.Cancel() : parker_.Park(kPeriod);
  }
}

void MemoryMonitor::TakeMeasurement(uint64_t resident) {
  constexpr uint64_t kMiB = uint64_t{1} << 20;
  storage::MeasureAddressSpace();  // an operator may have changed its limit
  const AllocatorFigures figures = ReadAllocator().value_or(AllocatorFigures());
  Publish(figures.allocated, figures.active - std::min(figures.active, figures.allocated));
  // Otherwise the allocator keeps free pages for up to ten seconds.
  const uint64_t limit = maxmemory_;
  if (limit != 0 && resident > limit + limit / 32 + 32 * kMiB && figures.dirty > limit / 128 + 8 * kMiB)
    PurgeAllocator();
}

}  // namespace skein::node
