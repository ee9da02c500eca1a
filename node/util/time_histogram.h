// A histogram of durations with fixed buckets, so that those of all loops can be summed for /metrics.
#ifndef SKEIN_NODE_UTIL_TIME_HISTOGRAM_H_
#define SKEIN_NODE_UTIL_TIME_HISTOGRAM_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace skein::node {

class TimeHistogram {
 public:
  // The upper bounds of the buckets, in microseconds. Longer durations count only toward the totals.
  static constexpr std::array<uint32_t, 12> kEnds = {5,     10,     50,     100,     500,     1'000,
                                                     5'000, 10'000, 50'000, 100'000, 500'000, 1'000'000};

  // Records `count` events that took `nanos` each.
  void Add(uint64_t nanos, uint64_t count) {
    const auto* const end = std::lower_bound(kEnds.begin(), kEnds.end(), (nanos + 999) / 1000);
    if (end != kEnds.end()) counts_[static_cast<size_t>(end - kEnds.begin())] += count;
    count_ += count;
    nanos_ += nanos * count;
  }
  void Join(const TimeHistogram& other) {
    for (size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    count_ += other.count_;
    nanos_ += other.nanos_;
  }
  uint64_t count() const { return count_; }

  // The format of INFO: "count=3,usec=120,50=2,100=3", with a cumulative count for each non-empty bucket.
  std::string Text() const {
    std::string text = "count=" + std::to_string(count_) + ",usec=" + std::to_string(nanos_ / 1000);
    uint64_t within = 0;
    for (size_t i = 0; i < counts_.size(); ++i) {
      if (counts_[i] == 0) continue;
      within += counts_[i];
      text += "," + std::to_string(kEnds[i]) + "=" + std::to_string(within);
    }
    return text;
  }

 private:
  std::array<uint64_t, kEnds.size()> counts_{};
  uint64_t count_ = 0, nanos_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_TIME_HISTOGRAM_H_
