// The real FlowMachine on the simulated data plane: transactions across storage shards, and truncation.
#include <gtest/gtest.h>

#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

// Node 0 is the primary of nodes 1 and 2.
class ReplicatedShard {
 public:
  explicit ReplicatedShard(uint64_t seed) : cluster(seed, Options(), 3, QuorumPlant::kNone) {
    world.AddCluster(1, 2);
    Settle();
    cluster.Pass(4000);
    cluster.clients().SetIdle(true);
    cluster.Pass(100);
  }
  void Settle() {
    cluster.Await("not settled", [this] { return cluster.Unsettled(); });
    cluster.Pass(100);
  }
  Value Transact() {
    const Value value = cluster.oracle().Append(plane.Read(0, 0));
    plane.WriteTransaction(0, 0, value);
    return value;
  }

  QuorumCluster cluster;
  World& world = cluster.world();
  QuorumPlane& plane = cluster.plane();

 private:
  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = 2000;
    options.quorum = true;
    return options;
  }
};

TEST(Flows, ATransactionIsNeitherAppliedNorConfirmedUntilBothPartsHaveArrived) {
  ReplicatedShard shard(1);
  const Lsns before = shard.plane.Ends(1);
  shard.plane.Stall(1, 0, /*shard=*/1, 300);
  const Value value = shard.Transact();
  shard.cluster.Pass(250);
  EXPECT_EQ(shard.plane.Read(2, 0), value);
  EXPECT_EQ(shard.plane.Ends(1), before);
  EXPECT_EQ(shard.plane.Committed(0, 0), before[0]);
  shard.cluster.Pass(150);
  EXPECT_EQ(shard.plane.Read(1, 0), value);
  EXPECT_TRUE(shard.plane.AllCommitted(0, shard.plane.Ends(0)));
  EXPECT_EQ(shard.world.failure(), "");
}

TEST(Flows, AFailoverDropsAHeldTransactionAndTheFormerPrimaryTruncatesIt) {
  uint64_t truncations = 0;
  for (uint64_t seed = 0; seed < 4; ++seed) {
    ReplicatedShard shard(seed);
    const Value before = shard.plane.Read(0, 0);
    shard.plane.Stall(1, 0, /*shard=*/0, 60000);
    shard.plane.Stall(2, 0, /*shard=*/1, 60000);
    const Value lost = shard.Transact();
    shard.cluster.Pass(50);
    shard.world.Crash(0);
    shard.cluster.Pass(6000);
    ASSERT_EQ(shard.plane.OnDisk(0, 0), lost);
    shard.world.Restart(0);
    shard.Settle();
    ASSERT_EQ(shard.world.failure(), "");
    for (int n = 0; n < 3; ++n) {
      EXPECT_EQ(shard.plane.Read(n, 0), before);
      EXPECT_EQ(shard.plane.Ends(n), shard.plane.Ends(1));
    }
    truncations += shard.plane.truncations();
  }
  EXPECT_GT(truncations, 0);
}

}  // namespace
}  // namespace skein::sim
