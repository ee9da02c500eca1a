// The memory of the process at one instant, for INFO and MEMORY.
#ifndef SKEIN_NODE_COMMANDS_SERVER_MEMORY_USE_H_
#define SKEIN_NODE_COMMANDS_SERVER_MEMORY_USE_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "node/commands/server/memory_peak.h"
#include "node/commands/server/server_figures.h"
#include "node/util/allocator.h"

namespace skein::node {

// Returns 0 if `whole` is 0.
inline double RatioOf(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0.0 : static_cast<double>(part) / static_cast<double>(whole);
}

inline int64_t Difference(uint64_t a, uint64_t b) { return static_cast<int64_t>(a) - static_cast<int64_t>(b); }

// In bytes.
struct MemoryUse {
  explicit MemoryUse(const Figures& figures)
      : data(figures.memory().data),
        used(allocator ? allocator->allocated : figures.used_bytes()),
        peak(PeakMemory(used)) {}

  uint64_t overhead() const { return used - std::min(used, data); }
  // Relative to the memory allocated since startup, as in Redis.
  double data_percent() const { return 100 * RatioOf(data, std::max(data, used - std::min(used, startup))); }
  double peak_percent() const { return 100 * RatioOf(used, peak); }

  const std::optional<AllocatorFigures> allocator = ReadAllocator();
  const uint64_t data, used, peak;
  const uint64_t startup = StartupMemory(), rss = ResidentBytes();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_MEMORY_USE_H_
