#include "node/api/latency_monitor.h"

#include <algorithm>
#include <ctime>

namespace skein::node {

void LatencyHistory::Add(LatencySample sample) {
  longest_ = std::max(longest_, sample.millis);
  // (The clock may have been set back.)
  const auto after =
      std::upper_bound(samples_.begin(), samples_.end(), sample,
                       [](const LatencySample& a, const LatencySample& b) { return a.unix_seconds < b.unix_seconds; });
  if (after != samples_.begin() && (after - 1)->unix_seconds == sample.unix_seconds) {
    (after - 1)->millis = std::max((after - 1)->millis, sample.millis);
    return;
  }
  samples_.insert(after, sample);
  if (samples_.size() > kSamples) samples_.erase(samples_.begin());
}

void LatencyHistory::Join(const LatencyHistory& other) {
  for (const LatencySample& sample : other.samples_) Add(sample);
  longest_ = std::max(longest_, other.longest_);
}

void LatencyMonitor::Add(LatencyEvent event, int64_t millis) {
  histories_[static_cast<size_t>(event)].Add({std::time(nullptr), millis});
}

}  // namespace skein::node
