#include "node/shards/eviction_plan.h"

#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

using Surveys = std::vector<storage::EvictionSurvey>;

storage::EvictionSurvey Uniform(uint64_t keys, uint64_t score) {
  storage::EvictionSurvey survey{.keys = keys};
  survey.scores.fill(score);
  return survey;
}

TEST(EvictionPlan, ShardsWithSimilarKeysShareByTheirNumber) {
  const Surveys shards{{3000, {8, 7, 6, 5, 4, 3, 2, 1}}, {}, {1000, {8, 7, 6, 5, 4, 3, 2, 1}}};
  EvictionPlan plan;
  plan.Make(shards, 4000, 100, 0.5);
  EXPECT_EQ(plan.floor(), 6u);
  EXPECT_EQ(plan.share(0), 3000u);
  EXPECT_EQ(plan.share(1), 0u);
  EXPECT_EQ(plan.share(2), 1000u);
}

TEST(EvictionPlan, AShardWithBetterKeysGetsNoShare) {
  EvictionPlan plan;
  plan.Make(Surveys{Uniform(1000, 1), Uniform(1000, 9)}, 4000, 100, 0.999);
  EXPECT_EQ(plan.floor(), 9u);
  EXPECT_EQ(plan.share(0), 0u);
  EXPECT_EQ(plan.share(1), 4000u);
}

TEST(EvictionPlan, AFewBadKeysDoNotHaveToMakeAllTheRoom) {
  EvictionPlan plan;
  plan.Make(Surveys{Uniform(7000, 1), Uniform(1000, 9)}, 800, 100, 0.5);
  EXPECT_EQ(plan.floor(), 1u);
  EXPECT_EQ(plan.share(0), 300u);
  EXPECT_EQ(plan.share(1), 500u);
}

TEST(EvictionPlan, ASmallShardLosesAKeyNoMoreOftenThanALargeOne) {
  EvictionPlan plan;
  int small_shares = 0;
  for (int round = 0; round < 1000; ++round) {
    plan.Make(Surveys{Uniform(1, 0), Uniform(99, 0)}, 4096, 1'000'000, (round + 0.5) / 1000);
    ASSERT_EQ(plan.share(0) + plan.share(1), 4096u);
    small_shares += plan.share(0) != 0 ? 1 : 0;
  }
  EXPECT_EQ(small_shares, 10);
}

}  // namespace
}  // namespace skein::node
