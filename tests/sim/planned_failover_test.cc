// CLUSTER FAILOVER on a replica that its primary is removing from the in-sync set.
#include <gtest/gtest.h>

#include "tests/sim/faulty_cluster.h"

namespace skein::sim::outages {
namespace {

constexpr int kPrimary = 0, kReplica = 3;

// The parameter is the time from the proposal to the command.
class FailoverDuringRemoval : public testing::TestWithParam<int> {};

TEST_P(FailoverDuringRemoval, DoesNotKeepTheShardWaiting) {
  FaultyCluster shard(/*seed=*/GetParam(), {.shards = 3, .copies = 3});
  World& world = shard.world();
  bool proposed = false;
  shard.cluster().on_proposal = [&](int n) { proposed |= n == kPrimary; };
  for (int log = 0; log < kStorageShards; ++log) shard.cluster().plane().Stall(kReplica, kPrimary, log, 60'000);
  for (int i = 0; i < 10'000 && !proposed; ++i) shard.cluster().Pass(1);
  ASSERT_TRUE(proposed);
  shard.cluster().Pass(GetParam());
  world.Command(kReplica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  EXPECT_LE(shard.LongestOutage(/*during_ms=*/6000, /*limit_ms=*/1000), 1000) << shard.Describe();
}

INSTANTIATE_TEST_SUITE_P(Delays, FailoverDuringRemoval, testing::Values(0, 1, 2, 4, 8, 16, 32));

}  // namespace
}  // namespace skein::sim::outages
