#include "storage/modules/json/work_budget.h"

#include <ctime>

namespace skein::storage::json {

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
