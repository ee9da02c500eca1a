// Elections in which every voter needs a long time to save its vote.
#include <gtest/gtest.h>

#include <cstdint>

#include "tests/sim/world.h"

namespace skein::sim {
namespace {

class SlowVoters : public testing::TestWithParam<int64_t> {};

TEST_P(SlowVoters, ElectAReplica) {
  constexpr int kPrimaries = 5, kReplica = kPrimaries;
  bus::EngineOptions options;
  options.node_timeout_ms = 15'000;
  World world(1, options);
  world.AddCluster(kPrimaries, 1);
  world.Run(20'000);
  for (int n = 0; n < kPrimaries; ++n) world.ailments(n).sync_ms = GetParam();
  world.Crash(0);
  EXPECT_TRUE(world.RunUntil(90'000, [&] { return world.Accepts(kReplica); })) << world.Trace();
  EXPECT_EQ(world.failure(), "");
}

INSTANTIATE_TEST_SUITE_P(SyncMilliseconds, SlowVoters, testing::Values(1000, 2000, 3000));

}  // namespace
}  // namespace skein::sim
