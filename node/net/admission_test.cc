#include "node/net/admission.h"

#include <atomic>
#include <thread>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(Admission, L02_MovesWithItsDutyAndIsGivenBackOnce) {
  ClientLimiter limiter(10);
  {
    Admission a = limiter.Admit();
    EXPECT_TRUE(a);
    EXPECT_EQ(limiter.count(), 1u);
    Admission b = std::move(a);
    EXPECT_FALSE(a);  // NOLINT: what a move leaves behind is the point
    EXPECT_EQ(limiter.count(), 1u);
    Admission c = limiter.Admit();
    EXPECT_EQ(limiter.count(), 2u);
    c = std::move(b);  // gives its own place back first
    EXPECT_EQ(limiter.count(), 1u);
    Admission& self = c;
    c = std::move(self);
    EXPECT_EQ(limiter.count(), 1u);
  }
  EXPECT_EQ(limiter.count(), 0u);
}

TEST(Admission, L03_RefusesAtTheLimitAndCountsIt) {
  ClientLimiter limiter(2);
  Admission a = limiter.Admit();
  {
    Admission b = limiter.Admit();
    EXPECT_FALSE(limiter.Admit());
    EXPECT_EQ(limiter.refused(), 1u);
    EXPECT_EQ(limiter.count(), 2u);
  }
  EXPECT_TRUE(limiter.Admit());
  limiter.set_limit(0);
  EXPECT_FALSE(limiter.Admit());
  EXPECT_EQ(limiter.count(), 1u);
}

TEST(Admission, L01_ExactUnderThreads) {
  ClientLimiter limiter(50);
  std::atomic<uint64_t> refused{0};
  std::atomic<bool> over{false};
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&] {
      std::vector<Admission> mine;
      for (int i = 0; i < 5000; ++i) {
        Admission a = limiter.Admit();
        if (limiter.count() > 50) over = true;
        if (!a) {
          ++refused;
          mine.clear();
        } else {
          mine.push_back(std::move(a));
        }
      }
    });
  }
  for (std::thread& t : threads) t.join();
  EXPECT_EQ(limiter.count(), 0u);
  EXPECT_FALSE(over);
  EXPECT_EQ(limiter.refused(), refused);
  EXPECT_GT(refused, 0u);
}

}  // namespace
}  // namespace skein::node
