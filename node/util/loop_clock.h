// What a loop knows of the time: clocks that it reads once a batch of commands, and how long cycles are.
#ifndef SKEIN_NODE_UTIL_LOOP_CLOCK_H_
#define SKEIN_NODE_UTIL_LOOP_CLOCK_H_

#include <cstdint>

#include "node/util/clock.h"

namespace skein::node {

class LoopClock {
 public:
  void RefreshClock() {
    clock_read_ = ReadCycles();
    mono_ms_ = ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000;
    unix_ms_ = ReadClockNanos(CLOCK_REALTIME) / 1'000'000;
  }
  // Unless it was read just now: half a millisecond ago at most, also after the thread stood still.
  void FreshenClock() {
    latest_cycles_ = ReadCycles();
    if (latest_cycles_ - clock_read_ > fresh_cycles_) RefreshClock();
  }
  // ReadCycles, as of the last time that the loop had a reason to call it: when the run of commands began that is being
  // executed, or after.
  uint64_t latest_cycles() const { return latest_cycles_; }

 protected:
  // Now and then: cycles are measured ever more exactly.
  void RefineClock() {
    constexpr double kFreshNanos = 500'000;
    rate_.Refine();
    fresh_cycles_ = rate_.Cycles(kFreshNanos);
  }

  int64_t mono_ms_ = 0, unix_ms_ = 0;
  uint64_t latest_cycles_ = 0;
  CycleRate rate_;

 private:
  uint64_t clock_read_ = 0;    // ReadCycles at the last RefreshClock
  uint64_t fresh_cycles_ = 0;  // a clock that was read so long ago is stale
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_LOOP_CLOCK_H_
