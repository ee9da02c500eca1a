// The latency histogram of one command, with 16 buckets for each power of two.
#ifndef SKEIN_NODE_UTIL_LATENCIES_H_
#define SKEIN_NODE_UTIL_LATENCIES_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace skein::node {

class Latencies {
 public:
  void Add(uint64_t cycles, uint64_t count = 1) {
    if (counts_ == nullptr) [[unlikely]]
      counts_ = std::make_unique<Counts>();
    (*counts_)[PlaceOf(cycles)] += count;
  }
  void Clear() { counts_.reset(); }
  // Calls `fn` with the upper bound and the count of each non-empty bucket, in ascending order.
  template <typename F>
  void ForEach(F&& fn) const {
    if (counts_ == nullptr) return;
    for (size_t place = 0; place < kPlaces; ++place) {
      if ((*counts_)[place] != 0) fn(LongestAt(place), (*counts_)[place]);
    }
  }

 private:
  static constexpr size_t kSteps = 16, kBits = 4;  // buckets for each power of two
  static constexpr size_t kPlaces = 40 * kSteps;   // the last bucket also counts longer calls (many minutes)
  using Counts = std::array<uint64_t, kPlaces>;

  static size_t PlaceOf(uint64_t cycles) {
    if (cycles < kSteps) return cycles;
    const auto top = static_cast<size_t>(std::bit_width(cycles)) - 1;
    return std::min((top - kBits + 1) * kSteps + (cycles >> (top - kBits)) % kSteps, kPlaces - 1);
  }
  static uint64_t LongestAt(size_t place) {
    if (place < kSteps) return place;
    return ((kSteps + place % kSteps + 1) << (place / kSteps - 1)) - 1;
  }

  std::unique_ptr<Counts> counts_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_LATENCIES_H_
