#include "storage/modules/json/work_budget.h"

#include <ctime>

namespace skein::storage::json {
namespace {

// This much work never exceeds the time limit, however slow the machine is. The slowest units, which scan strings full
// of escapes, take 0.7 microseconds. Builds for testing are far slower, and must accept the same ordinary paths.
#if defined(__OPTIMIZE__)
constexpr size_t kUntimedUnits = 500'000;
#else
constexpr size_t kUntimedUnits = 3'000'000;
#endif

}  // namespace

bool WorkBudget::HasTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  const auto now = std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  if (!start_) start_ = now;
  if (limited() && timed_ > kUntimedUnits && now - *start_ > time_limit_) return false;
  next_clock_reading_ = timed_ + kUnitsPerClockReading;
  return true;
}

}  // namespace skein::storage::json
