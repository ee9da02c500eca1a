// Sizes the slices of work that a migration posts to a loop, to limit the latency for the loop's clients. No I/O.
#ifndef SKEIN_NODE_MIGRATION_PACE_H_
#define SKEIN_NODE_MIGRATION_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::node {

class MigrationPace {
 public:
  static constexpr size_t kLeastKeys = 64, kMostKeys = 1024;

  // Records how long a slice was queued, and for how long the loop had run no command.
  void Note(int64_t waited_nanos, int64_t idle_ms) {
    beside_clients_ = idle_ms < kIdleAfterMs;
    // A moving average that limits the effect of one outlier.
    waited_nanos_ += (std::min(waited_nanos, 2 * waited_nanos_ + kLeastRise) - waited_nanos_) / 16;
  }

  // Whether to yield the CPU after a slice, because the loop may run on the same core.
  bool rests() const { return beside_clients_; }
  // The number of keys in the next slice. Clients are queued as long as slices are; a slice adds about 25% to that.
  size_t keys() const {
    if (!beside_clients_) return kMostKeys / 2;
    return std::clamp(static_cast<size_t>(waited_nanos_ / (4 * kNanosPerKey)), kLeastKeys, kMostKeys);
  }

 private:
  static constexpr int64_t kIdleAfterMs = 10, kNanosPerKey = 250, kLeastRise = 10'000;

  bool beside_clients_ = true;
  int64_t waited_nanos_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_PACE_H_
