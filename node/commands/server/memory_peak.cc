#include "node/commands/server/memory_peak.h"

#include <algorithm>
#include <atomic>
#include <optional>

#include "node/util/allocator.h"
#include "storage/keyspace/reclaimer.h"

namespace skein::node {
namespace {

// The total is read when a loop has grown by this much. Slower growth, and that of other threads, is taken from
// the measurements of MemoryMonitor once per period.
constexpr int64_t kNotableGrowth = 256 << 10;
constexpr int64_t kTotalPeriodMs = 1000;

std::atomic<uint64_t> peak_bytes{0}, startup_bytes{0};
std::atomic<int64_t> last_total{0}, last_total_ms{0};

}  // namespace

void TrackPeakMemory(int64_t now_mono_ms) {
  const ThreadGrowth growth = TakeThreadGrowth();
  // The thread's own figures do not show what the background thread has freed for it.
  const auto reclaimed = static_cast<int64_t>(storage::Reclaimer::TakeLargestJobOfThread());
  if (growth.peak < kNotableGrowth) {
    if (now_mono_ms - last_total_ms < kTotalPeriodMs) return;
    const uint64_t measured = LastReadAllocated();
    last_total_ms = now_mono_ms;
    last_total = static_cast<int64_t>(measured);
    PeakMemory(measured);
    return;
  }
  const std::optional<AllocatorFigures> allocator = ReadAllocator();
  if (!allocator.has_value()) return;
  last_total_ms = now_mono_ms;
  const auto total = static_cast<int64_t>(allocator->allocated);
  const int64_t before = last_total.exchange(total);
  // The first estimate is too high if other threads free what this one allocates, and the second in the opposite case.
  const int64_t between = std::min(before + growth.peak, total + growth.peak - growth.now + reclaimed);
  PeakMemory(static_cast<uint64_t>(std::max(total, between)));
}

uint64_t PeakMemory(uint64_t used) {
  uint64_t seen = peak_bytes;
  while (seen < used && !peak_bytes.compare_exchange_weak(seen, used)) {
  }
  return std::max(seen, used);
}

void NoteStartupMemory() {
  const std::optional<AllocatorFigures> allocator = ReadAllocator();
  if (!allocator.has_value()) return;
  startup_bytes = allocator->allocated;
  PeakMemory(allocator->allocated);
}

uint64_t StartupMemory() { return startup_bytes; }

}  // namespace skein::node
