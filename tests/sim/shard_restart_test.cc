// A shard that starts again without an ordinary election, under write-commit quorum-memory and in-sync.
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

// Nodes 0 to 2 own the slots, and 3 to 5 are their replicas.
class RestartedShard : public testing::TestWithParam<int> {
 protected:
  static constexpr int kNodes = 6, kOwner = 0, kReplica = 3;
  static constexpr int64_t kTimeoutMs = 2000;

  explicit RestartedShard(bool unattended = false, uint32_t min_replicas = 0)
      : cluster_(static_cast<uint64_t>(GetParam()), Options(unattended, min_replicas), kNodes, QuorumPlant::kNone) {}

  static bus::EngineOptions Options(bool unattended, uint32_t min_replicas) {
    bus::EngineOptions options;
    options.min_replicas = min_replicas;
    options.unattended = unattended;
    options.node_timeout_ms = kTimeoutMs;
    options.quorum = true;
    return options;
  }
  void SetUp() override {
    world_.AddCluster(3, 3);
    Settle();
    for (int n = 0; n < kNodes; ++n) Consent(n);
    cluster_.Pass(kTimeoutMs);
  }
  void TearDown() override { EXPECT_EQ(world_.failure(), "") << cluster_.Describe(); }

  void Settle() {
    cluster_.Await("not settled", [&] { return cluster_.Unsettled(); });
  }
  void Consent(int n) { world_.Command(n, bus::ScaleCommand{.replace_lost_shards = true}); }
  void Restart(const std::vector<int>& nodes, bool consent = true) {
    for (const int n : nodes) world_.Crash(n);
    for (const int n : nodes) {
      cluster_.plane().LoseFolder(n);
      world_.Restart(n);
    }
    cluster_.Pass(200);
    if (!consent) return;
    for (const int n : nodes) Consent(n);
  }
  void Isolate(int n) {
    for (int other = 0; other < kNodes; ++other) {
      if (other != n) world_.Cut(n, other), world_.Cut(other, n);
    }
  }
  bool Leads(int n) const { return world_.applied(n) != nullptr && world_.applied(n)->quorum.leading; }
  bus::ShardConfiguration ShardOfNode(int n) const {
    const bus::Topology& t = *world_.applied(n);
    const auto found = std::ranges::find(t.quorum.groups, t.me().shard_id(), &bus::ShardConfiguration::shard_id);
    return found != t.quorum.groups.end() ? *found : bus::ShardConfiguration();
  }

  QuorumCluster cluster_;
  World& world_ = cluster_.world();
};

TEST_P(RestartedShard, WaitsForASilentCopy) {
  Isolate(kReplica);
  Restart({kOwner});
  cluster_.Pass(5 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner));
  world_.Heal();
  Settle();
  EXPECT_TRUE(Leads(kReplica));
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 0u);
}

TEST_P(RestartedShard, StartsOnlyWhenEveryMemberHasTheDirective) {
  cluster_.oracle().Excuse(true);
  Restart({kOwner, kReplica}, /*consent=*/false);
  Consent(kOwner);
  cluster_.Pass(3 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner) || Leads(kReplica));
  Consent(kReplica);
  Settle();
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 1u);
}

TEST_P(RestartedShard, StartsOnceAfterTheWholeClusterHasRestartedAndIsProtectedAgain) {
  cluster_.oracle().Excuse(true);
  Restart({0, 1, 2, 3, 4, 5});
  Settle();
  cluster_.oracle().Excuse(false);
  cluster_.Pass(kTimeoutMs);
  Restart({kOwner});
  Settle();
  for (int n = 0; n < kNodes; ++n) EXPECT_EQ(ShardOfNode(n).takeovers, 1u) << n;
}

TEST_P(RestartedShard, PrefersARemovedCopyThatKeptRunning) {
  Isolate(kReplica);
  cluster_.Await("not removed", [&] { return ShardOfNode(kOwner).members.size() == 1 ? "" : "it is in sync"; });
  cluster_.oracle().Excuse(true);
  Restart({kOwner}, /*consent=*/false);
  world_.Heal();
  cluster_.Pass(3 * kTimeoutMs);
  Consent(kOwner);
  Settle();
  EXPECT_TRUE(Leads(kReplica));
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestartedShard, testing::Values(1, 2));

class UnattendedShard : public RestartedShard {
 protected:
  explicit UnattendedShard(uint32_t min_replicas = 0) : RestartedShard(/*unattended=*/true, min_replicas) {}
  void SetUp() override {
    world_.AddCluster(3, 3);
    Settle();
    cluster_.Pass(kTimeoutMs);
  }
  // The nodes lose an arbitrary tail of each log, and get new copy IDs.
  void LosePower(const std::vector<int>& nodes) {
    for (const int n : nodes) world_.Crash(n);
    for (const int n : nodes) {
      cluster_.plane().LoseUnsynced(n);
      world_.Restart(n);
    }
  }
};

TEST_P(UnattendedShard, WaitsForASilentCopy) {
  Isolate(kReplica);
  LosePower({kOwner});
  cluster_.Pass(5 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner));
  world_.Heal();
  Settle();
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 0u);
}

TEST_P(UnattendedShard, ContinuesTheLongestLogOfEachStorageShardAfterAPowerLoss) {
  cluster_.oracle().Excuse(true);
  LosePower({0, 1, 2, 3, 4, 5});
  const uint64_t truncations = cluster_.plane().truncations();
  Settle();
  EXPECT_EQ(cluster_.plane().truncations(), truncations) << "a replica had records that the new primary lacked";
  for (int n = 0; n < kNodes; ++n) EXPECT_EQ(ShardOfNode(n).takeovers, 1u) << n;
}

TEST_P(UnattendedShard, StartsAgainWhenEveryMemberLacksCommittedRecords) {
  cluster_.oracle().Excuse(true);
  for (const int n : {kOwner, kReplica}) world_.Crash(n);
  for (const int n : {kOwner, kReplica}) {
    for (int i = 0; i < 5; ++i) cluster_.plane().Shorten(n, /*rolled_back=*/false);
    world_.Restart(n);
  }
  Settle();
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 1u);
}

TEST_P(UnattendedShard, RestoredVotersAdmitEachOtherOnlyWhenAllMembersRun) {
  for (int n = 0; n < kNodes; ++n) world_.Crash(n);
  for (int n = 0; n < kNodes; ++n) world_.RewriteDisk(n, [](proto::NodeState* state) { state->set_restored(true); });
  for (int n = 0; n + 1 < kNodes; ++n) world_.Restart(n);
  cluster_.Pass(5 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner) || Leads(kReplica));
  world_.Restart(kNodes - 1);
  Settle();
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 0u);
}

TEST_P(UnattendedShard, RestoredVotersDoNotWaitForAReplicaThatWasRemoved) {
  world_.Crash(kReplica);
  cluster_.Pass(4 * kTimeoutMs);
  for (int n = 0; n < kNodes; ++n) {
    if (n != kReplica) world_.Crash(n);
  }
  for (int n = 0; n < kNodes; ++n) {
    world_.RewriteDisk(n, [](proto::NodeState* state) { state->set_restored(true); });
    if (n != kReplica) world_.Restart(n);
  }
  cluster_.Await("not elected", [&] { return Leads(kOwner) ? "" : "it waits"; });
  world_.Restart(kReplica);
  Settle();
}

INSTANTIATE_TEST_SUITE_P(Seeds, UnattendedShard, testing::Range(1, 7));

// The only replica is never promoted, but min-replicas-to-write keeps it in sync.
class ShardWithoutSuccessor : public UnattendedShard {
 protected:
  ShardWithoutSuccessor() : UnattendedShard(/*min_replicas=*/1) {
    world_.configure = [configure = world_.configure](int n, bus::EngineOptions* options) {
      configure(n, options);
      options->no_failover = n == kReplica;
    };
  }
};

TEST_P(ShardWithoutSuccessor, ItsPrimaryContinuesOnceItHasEveryRecord) {
  Isolate(kReplica);
  world_.Crash(kOwner);
  for (int i = 0; i < 5; ++i) cluster_.plane().LoseUnsynced(kOwner);
  world_.Restart(kOwner);
  cluster_.Pass(3 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner));
  world_.Heal();
  Settle();
  cluster_.Pass(kTimeoutMs);
  EXPECT_TRUE(Leads(kOwner));
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 0u);
}

TEST_P(ShardWithoutSuccessor, ItsPrimaryWaitsWhileItCannotFetch) {
  world_.Crash(kOwner);
  cluster_.plane().LoseFolder(kOwner);
  cluster_.plane().Stall(kOwner, kReplica, 0, 10 * kTimeoutMs);
  world_.Restart(kOwner);
  cluster_.Pass(5 * kTimeoutMs);
  EXPECT_FALSE(Leads(kOwner));
  cluster_.plane().EndStalls();
  Settle();
  cluster_.Pass(kTimeoutMs);
  EXPECT_EQ(ShardOfNode(kOwner).takeovers, 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ShardWithoutSuccessor, testing::Range(1, 4));

// The first owner has saved a snapshot, and has been written to since. Clients are idle.
class RestoredShard : public UnattendedShard {
 protected:
  void SetUp() override {
    UnattendedShard::SetUp();
    Write(kTimeoutMs);
    saved_ = cluster_.plane().Ends(kOwner);
    backup_ = DataOf(kOwner);
    Write(kTimeoutMs);
    ASSERT_NE(DataOf(kOwner), backup_);
  }
  void Write(int64_t ms) {
    cluster_.clients().SetIdle(false);
    cluster_.Pass(ms);
    cluster_.clients().SetIdle(true);
    cluster_.Pass(500);
  }
  std::vector<Value> DataOf(int n) {
    std::vector<Value> data(kParts);
    for (int part = 0; part < kParts; ++part) data[part] = cluster_.plane().Read(n, part);
    return data;
  }
  void FailOver() {
    world_.Crash(kOwner);
    cluster_.Await("no failover", [&] { return Leads(kReplica) ? "" : "it does not lead"; });
    cluster_.Pass(500);
  }
  // The first owner is down. It starts with the snapshot, together with `others`.
  void StartWithSnapshot(const std::vector<int>& others) {
    for (const int n : others) world_.Crash(n);
    cluster_.plane().PlaceSnapshot(kOwner, saved_);
    for (const int n : others) world_.Restart(n);
    world_.Restart(kOwner);
    Settle();
    cluster_.Pass(500);
  }
  void Expect(bus::PlacedSnapshot outcome, const std::vector<Value>& data) {
    EXPECT_EQ(world_.applied(kOwner)->quorum.placed_snapshot, outcome);
    EXPECT_EQ(ShardOfNode(kOwner).takeovers, outcome == bus::PlacedSnapshot::kRestored ? 1u : 0u);
    EXPECT_EQ(DataOf(kOwner), data);
    EXPECT_EQ(DataOf(kReplica), data);
  }

  Lsns saved_{};
  std::vector<Value> backup_;
};

TEST_P(RestoredShard, TakesTheSnapshotOfItsPrimary) {
  cluster_.oracle().Excuse(true);
  world_.Crash(kOwner);
  StartWithSnapshot({1, 2, 3, 4, 5});
  Expect(bus::PlacedSnapshot::kRestored, backup_);
}

TEST_P(RestoredShard, TakesTheSnapshotOfAFormerPrimaryThatHadEveryWrite) {
  cluster_.oracle().Excuse(true);
  FailOver();
  StartWithSnapshot({1, 2, 3, 4, 5});
  Expect(bus::PlacedSnapshot::kRestored, backup_);
}

TEST_P(RestoredShard, KeepsWritesThatCameAfterTheNodeHadStopped) {
  FailOver();
  Write(kTimeoutMs);
  const std::vector<Value> latest = DataOf(kReplica);
  StartWithSnapshot({1, 2, 3, 4, 5});
  Expect(bus::PlacedSnapshot::kIgnored, latest);
}

TEST_P(RestoredShard, IsNotRolledBackWhileItRuns) {
  const std::vector<Value> latest = DataOf(kOwner);
  FailOver();
  StartWithSnapshot({});
  Expect(bus::PlacedSnapshot::kIgnored, latest);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoredShard, testing::Range(1, 4));

}  // namespace
}  // namespace skein::sim
