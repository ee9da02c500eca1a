#include "node/util/latencies.h"

#include <gtest/gtest.h>

#include <vector>

namespace skein::node {
namespace {

TEST(Latencies, AStepIsNoFurtherOffThanASixteenth) {
  for (uint64_t cycles = 0; cycles < uint64_t{1} << 42; cycles = cycles * 9 / 8 + 1) {
    Latencies latencies;
    latencies.Add(cycles);
    std::vector<uint64_t> shown;
    latencies.ForEach([&](uint64_t longest, uint64_t count) {
      EXPECT_EQ(count, 1u);
      shown.push_back(longest);
    });
    ASSERT_EQ(shown.size(), 1u);
    EXPECT_GE(shown[0], cycles);
    EXPECT_LE(shown[0], cycles + cycles / 16) << cycles;
  }
}

TEST(Latencies, AreShownFromTheShortestOn) {
  Latencies latencies;
  for (const uint64_t cycles : {5000, 10, 300, 300}) latencies.Add(cycles);
  uint64_t before = 0, sum = 0;
  latencies.ForEach([&](uint64_t longest, uint64_t count) {
    EXPECT_GT(longest, before);
    before = longest;
    sum += count;
  });
  EXPECT_EQ(sum, 4u);
  latencies.Clear();
  latencies.ForEach([](uint64_t, uint64_t) { FAIL(); });
}

TEST(Latencies, TheLongestHaveAPlace) {
  Latencies latencies;
  latencies.Add(~uint64_t{0});
  int shown = 0;
  latencies.ForEach([&](uint64_t, uint64_t) { ++shown; });
  EXPECT_EQ(shown, 1);
}

}  // namespace
}  // namespace skein::node
