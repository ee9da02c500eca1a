// How much a migration asks of a loop at once, so that the loop's clients hardly notice. Pure.
#ifndef SKEIN_NODE_MIGRATION_PACE_H_
#define SKEIN_NODE_MIGRATION_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace skein::node {

class MigrationPace {
 public:
  static constexpr size_t kLeastKeys = 64, kMostKeys = 1024;

  // A slice has waited so long for a loop that had run no command for `idle_ms`.
  void Note(int64_t waited_nanos, int64_t idle_ms) {
    beside_clients_ = idle_ms < kIdleAfterMs;
    // One long wait is an accident.
    waited_nanos_ += (std::min(waited_nanos, 2 * waited_nanos_ + kLeastRise) - waited_nanos_) / 16;
  }

  // Whether to leave the core to others after a slice: the loop may have to share it.
  bool rests() const { return beside_clients_; }
  // For the next slice. Clients wait for a busy loop as long as slices do, and a slice adds about a quarter to that.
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
