// How long the calls of one command took: counts by time, in steps of a sixteenth.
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
  void Add(uint64_t cycles) {
    if (counts_ == nullptr) [[unlikely]]
      counts_ = std::make_unique<Counts>();
    ++(*counts_)[PlaceOf(cycles)];
  }
  void Clear() { counts_.reset(); }
  // Shows the longest time that belongs to a step, and how many calls do, from the shortest on.
  template <typename F>
  void ForEach(F&& fn) const {
    if (counts_ == nullptr) return;
    for (size_t place = 0; place < kPlaces; ++place) {
      if ((*counts_)[place] != 0) fn(LongestAt(place), (*counts_)[place]);
    }
  }

 private:
  static constexpr size_t kSteps = 16, kBits = 4;  // of each doubling
  static constexpr size_t kPlaces = 40 * kSteps;   // what takes longer than some hundred seconds counts as that long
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
