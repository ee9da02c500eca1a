#include "bus/timeline/cluster_clock.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <vector>

namespace skein::bus::timeline {
namespace {

constexpr size_t kClockSamples = 4;
// A sample is wrong by at most half of its round trip.
constexpr int64_t kMaxRoundTripMs = 400, kToleranceMs = 250;

}  // namespace

void ClusterClock::AddSample(const std::string& peer, int64_t unix_ms, int64_t asked_ms, int64_t answered_ms) {
  if (unix_ms < 0 || unix_ms > INT64_MAX / 4 || asked_ms > answered_ms || asked_ms < answered_ms - kMaxRoundTripMs)
    return;
  std::erase_if(samples_, [&](const Sample& sample) { return sample.peer == peer; });
  if (samples_.size() == kClockSamples) samples_.pop_front();
  samples_.push_back({peer, unix_ms - (asked_ms + answered_ms) / 2});
}

int64_t ClusterClock::UnixTime(Now now) const {
  std::vector<int64_t> times{now.unix_ms};
  for (const Sample& sample : samples_) times.push_back(now.mono_ms + sample.offset_ms);
  std::ranges::sort(times);
  const int64_t median = std::clamp(now.unix_ms, times[(times.size() - 1) / 2], times[times.size() / 2]);
  return std::abs(median - now.unix_ms) <= kToleranceMs ? now.unix_ms : median;
}

}  // namespace skein::bus::timeline
