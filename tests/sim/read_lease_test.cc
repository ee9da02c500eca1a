// The read lease (bus/api/read_lease.h). Each case must be safe, and unsafe once the promise is removed.
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "tests/sim/faulty_cluster.h"

namespace skein::sim::outages {
namespace {

// Node 0 reads under a lease until it is cut off. Then its replica, node 3, forces a failover.
std::string ForceFailoverUnderLease(QuorumPlant plant, const std::function<void(QuorumCluster&)>& before_reads) {
  bus::EngineOptions options;
  options.node_timeout_ms = kNodeTimeoutMs;
  options.quorum_timeout_ms = bus::kDefaultQuorumTimeoutMs;
  options.quorum = true;
  QuorumCluster cluster(/*seed=*/1, options, /*nodes=*/6, plant);
  cluster.plane().UseLeases();
  World& world = cluster.world();
  world.faults.delay_max = world.faults.persist_max = world.faults.apply_max = world.faults.promote_max = 1;
  world.AddCluster(3, 3);
  cluster.Await("not formed", [&] { return cluster.Unsettled(); });
  cluster.clients().SetIdle(true);
  cluster.Pass(1000);
  const auto read = [&] {
    cluster.clients().Send(/*part=*/0, /*write=*/false);
    cluster.Pass(1);
  };
  before_reads(cluster);
  for (int i = 0; i < 200 && !cluster.plane().CheckLease(0); ++i) read();
  EXPECT_TRUE(cluster.plane().CheckLease(0));
  CutAll(world, 0, /*out=*/true, /*in=*/true);
  for (int i = 0; i < 100; ++i) {
    if (world.applied(3) != nullptr && !world.Owns(3))
      world.Command(3, bus::FailoverCommand{bus::FailoverKind::kForce});
    read();
  }
  EXPECT_TRUE(world.Owns(3) || !world.failure().empty()) << world.Trace();
  return world.failure();
}

void ExpectPromiseNeeded(const std::function<void(QuorumCluster&)>& before_reads) {
  EXPECT_EQ(ForceFailoverUnderLease(QuorumPlant::kNone, before_reads), "");
  EXPECT_NE(ForceFailoverUnderLease(QuorumPlant::kNoPromise, before_reads).find("has a read lease"), std::string::npos);
}

TEST(ReadLease, AWinnerWaitsForThePromiseThatItGaveOnAFlow) {
  ExpectPromiseNeeded([](QuorumCluster&) {});
}

TEST(ReadLease, AWinnerWaitsForThePromiseThatItGaveOverTheBus) {
  const auto stall = [](QuorumCluster& cluster) {
    for (int shard = 0; shard < kStorageShards; ++shard) cluster.plane().Stall(3, 0, shard, kNodeTimeoutMs);
  };
  ExpectPromiseNeeded(stall);
}

}  // namespace
}  // namespace skein::sim::outages
