// Elections in which every voter needs a long time to save its vote.
#include <gtest/gtest.h>

#include <cstdint>
#include <tuple>

#include "tests/sim/world.h"

namespace skein::sim {
namespace {

// The parameters are the milliseconds that a sync takes, and whether the candidate's disk is slow too.
class SlowVoters : public testing::TestWithParam<std::tuple<int64_t, bool>> {};

TEST_P(SlowVoters, ElectAReplica) {
  const auto [sync_ms, slow_candidate] = GetParam();
  constexpr int kPrimaries = 5, kReplica = kPrimaries;
  bus::EngineOptions options;
  options.node_timeout_ms = 15'000;
  World world(1, options);
  world.AddCluster(kPrimaries, 1);
  world.Run(20'000);
  for (int n = 0; n < kPrimaries; ++n) world.ailments(n).sync_ms = sync_ms;
  if (slow_candidate) world.ailments(kReplica).sync_ms = sync_ms;
  world.Crash(0);
  EXPECT_TRUE(world.RunUntil(90'000, [&] { return world.Accepts(kReplica); })) << world.Trace();
  EXPECT_EQ(world.failure(), "");
}

INSTANTIATE_TEST_SUITE_P(Disks, SlowVoters, testing::Combine(testing::Values(1000, 2000, 3000), testing::Bool()));

// Saving the epoch and then the votes takes longer than the primary pauses, but no disk counts as hung.
TEST(SlowDisks, CompleteAManualFailover) {
  using Kind = bus::FailoverKind;
  for (const auto& [kind, primaries] : {std::tuple(Kind::kAgreed, 1),
                                        {Kind::kAgreed, 3},
                                        {Kind::kForce, 3},
                                        {Kind::kPrimaryLostData, 1},
                                        {Kind::kPrimaryLostData, 3}}) {
    const int replica = primaries;
    bus::EngineOptions options;
    options.node_timeout_ms = 15'000;
    World world(1, options);
    world.write_rate = 100;
    world.AddCluster(primaries, 1);
    world.Run(20'000);
    for (int n = 0; n <= replica; ++n) world.ailments(n).sync_ms = 2000;
    world.Command(replica, bus::FailoverCommand{kind});
    EXPECT_TRUE(world.RunUntil(60'000, [&world, replica] { return world.Accepts(replica); })) << world.Trace();
    EXPECT_EQ(world.failure(), "");
  }
}

}  // namespace
}  // namespace skein::sim
