// Exponential backoff. Callers supply the clock, and any jitter.
#ifndef SKEIN_STORAGE_BASE_BACKOFF_H_
#define SKEIN_STORAGE_BASE_BACKOFF_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace skein::storage {

// Delays that start at `first` and double up to `max`. Both are positive integers or std::chrono durations.
template <typename Duration>
struct Backoff {
  Duration first, max;

  // The delay that follows `previous`, which is zero before the first failure.
  constexpr Duration Next(Duration previous) const {
    return std::min<Duration>(std::max<Duration>(2 * previous, first), max);
  }
  // The same sequence for callers that count failures: Delay(0) is `first`.
  constexpr Duration Delay(uint32_t earlier_failures) const {
    Duration delay = Next(Duration{});
    for (; earlier_failures != 0 && delay < max; --earlier_failures) delay = Next(delay);
    return delay;
  }
};

// Tracks when an operation that has failed may be retried.
class RetryTimer {
 public:
  using Clock = std::chrono::steady_clock;

  void OnFailure(Backoff<std::chrono::milliseconds> backoff, Clock::time_point now = Clock::now()) {
    delay_ = backoff.Next(delay_);
    next_ = now + delay_;
  }
  void Reset() { *this = RetryTimer(); }
  bool Due(Clock::time_point now = Clock::now()) const { return now >= next_; }

 private:
  Clock::time_point next_{};
  std::chrono::milliseconds delay_{0};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_BACKOFF_H_
