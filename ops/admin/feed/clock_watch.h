// Detects steps of the wall clock of a feed's primary, by comparing it with this process's monotonic clock. A slow
// node, network or reader is never mistaken for a clock step. Pure.
#ifndef SKEIN_OPS_ADMIN_FEED_CLOCK_WATCH_H_
#define SKEIN_OPS_ADMIN_FEED_CLOCK_WATCH_H_

#include <chrono>
#include <optional>

#include "storage/base/types.h"

namespace skein::admin {

using SteadyTime = std::chrono::steady_clock::time_point;

// Smaller steps are ignored.
inline constexpr storage::UnixMillis kMinClockStepMs = 1000;

class ClockWatch {
 public:
  // Takes a checkpoint whose `time` was read between `asked` and `arrived`, and the latest time of the records that
  // came with it. Returns whether the clock has been set since the previous checkpoint.
  bool Stepped(storage::UnixMillis time, SteadyTime asked, SteadyTime arrived, storage::UnixMillis latest_record) {
    const auto most_since = [arrived](SteadyTime since) {
      return std::chrono::duration_cast<std::chrono::milliseconds>(arrived - since).count() + kMinClockStepMs;
    };
    const bool stepped = latest_record > time + most_since(asked) ||
                         (asked_ && (time < time_ - kMinClockStepMs || time > time_ + most_since(*asked_)));
    time_ = time;
    asked_ = asked;
    return stepped;
  }

 private:
  storage::UnixMillis time_ = 0;
  std::optional<SteadyTime> asked_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_CLOCK_WATCH_H_
