// The memory that a loop's small writes may allocate while other writes wait for eviction or defragmentation.
//
// One large value can make writes wait for seconds. Small writes continue meanwhile, at a rate that is negligible
// beside that of eviction. They are charged afterwards, because a short command can create a large value.
#ifndef SKEIN_NODE_SHARDS_SMALL_WRITE_BUDGET_H_
#define SKEIN_NODE_SHARDS_SMALL_WRITE_BUDGET_H_

#include <algorithm>
#include <cstdint>

namespace skein::node {

class SmallWriteBudget {
 public:
  static constexpr uint64_t kLargestRequest = 16 << 10;
  static constexpr int64_t kBytesPerMs = 1 << 10, kMostSaved = 256 << 10;

  bool Available(int64_t now_ms) {
    bytes_ = std::min(kMostSaved, bytes_ + (now_ms - refilled_ms_) * kBytesPerMs);
    refilled_ms_ = now_ms;
    return bytes_ > 0;
  }
  void Charge(uint64_t bytes) { bytes_ -= static_cast<int64_t>(bytes); }

 private:
  int64_t bytes_ = kMostSaved, refilled_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SMALL_WRITE_BUDGET_H_
