// A primary fails just after a manual failover has promoted it, while another replica may not have followed it yet.
#include <gtest/gtest.h>

#include <tuple>

#include "tests/sim/world.h"

namespace skein::sim {
namespace {

// The parameters are the number of primaries, and the time that the other replica needs to save its state.
class SecondFailover : public testing::TestWithParam<std::tuple<int, int>> {};

TEST_P(SecondFailover, CanFollowAManualFailoverAtOnce) {
  const auto [primaries, sync_ms] = GetParam();
  const int predecessor = 0, successor = primaries, sibling = 2 * primaries;
  bus::EngineOptions options;
  options.node_timeout_ms = 2000;
  for (int delay_ms = 0; delay_ms < 1000; delay_ms += 5 + delay_ms / 4) {
    SCOPED_TRACE(delay_ms);
    World world(delay_ms, options);
    world.faults.sync_ms = 0;
    world.AddCluster(primaries, 2 * primaries);
    world.Run(3000);
    world.ailments(sibling).sync_ms = sync_ms;
    world.Command(successor, bus::FailoverCommand{bus::FailoverKind::kAgreed});
    ASSERT_TRUE(
        world.RunUntil(5000, [&] { return world.Accepts(successor) && world.Follows(predecessor, successor); }));
    world.Follow(predecessor);
    world.Run(delay_ms);
    world.Crash(successor);
    ASSERT_TRUE(world.RunUntil(20'000, [&] { return world.Accepts(predecessor) || world.Accepts(sibling); }))
        << world.Trace();
    ASSERT_EQ(world.failure(), "");
  }
}

INSTANTIATE_TEST_SUITE_P(Clusters, SecondFailover,
                         testing::Combine(testing::Values(1, 2, 3), testing::Values(0, 30, 300)));

}  // namespace
}  // namespace skein::sim
