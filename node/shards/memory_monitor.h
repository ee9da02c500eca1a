// A thread that measures the allocator's fragmentation, and returns free pages to the system at once when resident
// memory exceeds maxmemory. Both take too long for a loop. Without jemalloc it does nothing.
#ifndef SKEIN_NODE_SHARDS_MEMORY_MONITOR_H_
#define SKEIN_NODE_SHARDS_MEMORY_MONITOR_H_

#include <atomic>
#include <cstdint>

#include "storage/base/parker.h"
#include "storage/base/thread.h"

namespace skein::node {

// Any thread.
class MemoryMonitor {
 public:
  ~MemoryMonitor();

  // Starts the thread. Call it once.
  absl::Status Start();

  void set_maxmemory(uint64_t bytes) { maxmemory_ = bytes; }
  // Measures soon if resident memory has changed.
  void Check();
  // Reports work that may change the figures. The monitor then measures once per second for a few seconds. Otherwise
  // it measures every ten seconds, or when resident memory has grown.
  void NoteActivity(int64_t now_mono_ms) { active_ms_.store(now_mono_ms, std::memory_order_relaxed); }
  // Requests a measurement. Returns the value that measurements() has once a result newer than this call is available.
  uint64_t Measure();

  // Records a measurement. Tests call this to simulate fragmentation.
  void Publish(uint64_t allocated, uint64_t fragmented);
  uint64_t measurements() const { return measurements_.load(std::memory_order_acquire); }
  uint64_t allocated() const { return allocated_.load(std::memory_order_relaxed); }
  // Unused bytes in pages that also hold allocations.
  uint64_t fragmented() const { return fragmented_.load(std::memory_order_relaxed); }

  // The growth of memory after which Check is due.
  static uint64_t Step(uint64_t maxmemory) { return (uint64_t{2} << 20) + maxmemory / 512; }

 private:
  void Run();
  void TakeMeasurement(uint64_t resident);

  std::atomic<uint64_t> maxmemory_{0}, wanted_{0}, measurements_{0}, allocated_{0}, fragmented_{0};
  std::atomic<int64_t> active_ms_{0};
  std::atomic<bool> check_{false}, stop_{false};
  storage::Parker parker_;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_MEMORY_MONITOR_H_
