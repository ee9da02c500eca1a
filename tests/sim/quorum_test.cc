// write-commit quorum: the short form of `tests/sim/run --quorum`.
#include <gtest/gtest.h>

#include <string>

#include "tests/sanitized.h"
#include "tests/sim/quorum_runs.h"

namespace skein::sim {
namespace {

void ExpectSeedsHold(uint64_t first, uint64_t count) {
  uint64_t migrations = 0, promotions = 0;
  for (uint64_t seed = kQuorumRuns + first; seed < kQuorumRuns + first + count; ++seed) {
    const Outcome out = RunQuorum(seed);
    ASSERT_EQ(out.failure, "") << "replay: tests/sim/run --seed " << seed;
    migrations += out.migrations;
    promotions += out.data.promotions;
  }
  EXPECT_GT(migrations, count / 2);
  EXPECT_GT(promotions, count);
}

TEST(Quorum, Seeds) { ExpectSeedsHold(0, kSanitized ? 10 : 40); }

// In parts, so that test shards share them.
class QuorumCampaign : public testing::TestWithParam<int> {};
TEST_P(QuorumCampaign, Holds) {
  if (kSanitized) GTEST_SKIP() << "it would take hours";
  ExpectSeedsHold(GetParam() * 500, 500);
}
INSTANTIATE_TEST_SUITE_P(TenThousandSeeds, QuorumCampaign, testing::Range(0, 20));

TEST(Quorum, ASeedRepeatsItsRun) { EXPECT_EQ(RunQuorum(kQuorumRuns + 3).hash, RunQuorum(kQuorumRuns + 3).hash); }

TEST(Quorum, EveryRuleIsNeeded) {
  if (kSanitized) GTEST_SKIP() << "it is about the checks, in which sanitizers have nothing to find";
  for (int p = 1; p <= static_cast<int>(QuorumPlant::kLast); ++p) {
    const auto plant = static_cast<QuorumPlant>(p);
    EXPECT_NE(FindPlant(plant, kQuorumRuns, 2000), "") << Name(plant);
  }
}

TEST(Quorum, WritesResumeSoonAfterANodeTimeout) {
  for (const bool primary : {false, true}) EXPECT_LE(QuorumOutage(1, primary), 1.3);
}

}  // namespace
}  // namespace skein::sim
