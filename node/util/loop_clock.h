// The clocks that a loop reads once for each batch of commands, and the rate of the CPU's cycle counter.
#ifndef SKEIN_NODE_UTIL_LOOP_CLOCK_H_
#define SKEIN_NODE_UTIL_LOOP_CLOCK_H_

#include <cstdint>

#include "node/util/clock.h"

namespace skein::node {

class LoopClock {
 public:
  int64_t now_mono_ms() const { return mono_ms_; }
  int64_t now_unix_ms() const { return unix_ms_; }
  const CycleRate& rate() const { return rate_; }

  void RefreshClock() {
    clock_read_ = ReadCycles();
    mono_ms_ = ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000;
    unix_ms_ = ReadClockNanos(CLOCK_REALTIME) / 1'000'000;
  }
  // The same, unless the clocks were read in the last half millisecond.
  void FreshenClock() {
    if (NoteCycles() - clock_read_ > fresh_cycles_) RefreshClock();
  }
  // Call periodically: the rate becomes more exact.
  void RefineClock() {
    constexpr double kFreshNanos = 500'000;
    rate_.Refine();
    fresh_cycles_ = rate_.Cycles(kFreshNanos);
  }

  // ReadCycles, remembered as latest_cycles.
  uint64_t NoteCycles() { return latest_cycles_ = ReadCycles(); }
  // No earlier than the start of the current run of commands.
  uint64_t latest_cycles() const { return latest_cycles_; }

 private:
  int64_t mono_ms_ = 0, unix_ms_ = 0;
  uint64_t latest_cycles_ = 0;
  CycleRate rate_;
  uint64_t clock_read_ = 0;    // ReadCycles at the last RefreshClock
  uint64_t fresh_cycles_ = 0;  // the age at which FreshenClock reads the clocks again
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_LOOP_CLOCK_H_
