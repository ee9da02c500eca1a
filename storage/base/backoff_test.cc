#include "storage/base/backoff.h"

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(Backoff, DoublesUpToTheMaximum) {
  constexpr Backoff<int64_t> kDelays{50, 300};
  int64_t delay = 0;
  uint32_t failures = 0;
  for (const int64_t expected : {50, 100, 200, 300, 300}) {
    delay = kDelays.Next(delay);
    EXPECT_EQ(delay, expected);
    EXPECT_EQ(kDelays.Delay(failures++), expected);
  }
  EXPECT_EQ(kDelays.Delay(UINT32_MAX), 300);
}

TEST(RetryTimer, WaitsLongerAfterEachFailureUntilItIsReset) {
  using std::chrono::milliseconds;
  constexpr Backoff<milliseconds> kDelays{milliseconds(100), milliseconds(500)};
  RetryTimer timer;
  RetryTimer::Clock::time_point now{};
  EXPECT_TRUE(timer.Due(now));
  for (const int delay : {100, 200, 400, 500, 500}) {
    timer.OnFailure(kDelays, now);
    EXPECT_FALSE(timer.Due(now + milliseconds(delay - 1))) << delay;
    now += milliseconds(delay);
    EXPECT_TRUE(timer.Due(now)) << delay;
  }
  timer.OnFailure(kDelays, now);
  timer.Reset();
  EXPECT_TRUE(timer.Due(now));
  timer.OnFailure(kDelays, now);
  EXPECT_TRUE(timer.Due(now + milliseconds(100)));
}

}  // namespace
}  // namespace skein::storage
