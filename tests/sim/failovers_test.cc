#include "tests/sim/failovers.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"
#include "tests/sim/quorum_oracle.h"

namespace skein::sim {
namespace {

void ExpectFailoversHold(uint64_t count) {
  uint64_t promotions = 0;
  for (uint64_t seed = kFailovers; seed < kFailovers + count; ++seed) {
    const Outcome out = RunFailovers(seed);
    ASSERT_EQ(out.failure, "") << "replay: tests/sim/run --seed " << seed;
    promotions += out.data.promotions;
  }
  EXPECT_GT(promotions, count);
}

TEST(Failovers, Seeds) { ExpectFailoversHold(30); }

TEST(Failovers, ManySeeds) {
  if (kSanitized) GTEST_SKIP() << "it would take an hour";
  ExpectFailoversHold(2000);
}

TEST(Failovers, LoseWritesUnlessTheWinnerAsksTheOtherReplicas) {
  for (uint64_t seed = kFailovers; seed < kFailovers + 30; ++seed) {
    if (RunFailovers(seed, /*recovers=*/false).failure.find(kUnsafe) != std::string::npos) return;
  }
  FAIL() << "no run has lost a write";
}

}  // namespace
}  // namespace skein::sim
