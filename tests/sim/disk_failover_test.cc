// A primary that cannot write gives way to a replica with a working disk, loses no write, and otherwise keeps serving.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "bus/api/disk_report.h"
#include "proto/bus.pb.h"
#include "tests/sim/quorum_cluster.h"
#include "tests/sim/world.h"

namespace skein::sim {
namespace {

constexpr int64_t kDiskTestTimeoutMs = 15'000;  // longer than an attempt, so a lease outlasts it

struct BadDisk {
  bus::DiskFaults faults;
  bool state_file_fails;
};

bus::EngineOptions DiskTestOptions(bool quorum) {
  bus::EngineOptions options;
  options.node_timeout_ms = quorum ? 2000 : kDiskTestTimeoutMs;
  options.quorum = quorum;
  return options;
}

void BreakDisk(World* world, int n, BadDisk disk) {
  world->SetDiskFull(n, disk.state_file_fails);
  world->SetDiskFaults(n, disk.faults);
}

std::string FailoverReply(World* world, int n, bus::FailoverKind kind) {
  const ReplyPtr reply = world->Command(n, bus::FailoverCommand{kind});
  EXPECT_TRUE(world->RunUntil(10'000, [&] { return reply->done; }));
  return reply->reply.text;
}

// Node 0 is the primary under test.
class DiskFailovers : public testing::TestWithParam<BadDisk> {
 protected:
  void Form(int primaries, int replicas) {
    world_.AddCluster(primaries, replicas);
    world_.write_rate = 100;
    world_.Run(3 * kDiskTestTimeoutMs);
    ASSERT_EQ(world_.Disagreement(), "");
  }
  void TearDown() override {
    EXPECT_EQ(world_.failure(), "") << world_.Trace();
    EXPECT_EQ(world_.data().lost, 0u);
  }
  void ExpectTakeover(int replica) {
    ASSERT_TRUE(world_.RunUntil(2 * kDiskTestTimeoutMs, [&] { return world_.data().promotions != 0; }))
        << world_.Trace();
    const uint64_t last_write = world_.position(0);
    ASSERT_TRUE(world_.RunUntil(kDiskTestTimeoutMs + 1000, [&] { return world_.Accepts(replica); })) << world_.Trace();
    EXPECT_TRUE(world_.position(0) == last_write || world_.Follows(0, replica)) << "the old primary wrote on";
  }
  void ExpectNoChange() {
    world_.always_ok = true;
    world_.Run(10 * kDiskTestTimeoutMs);
    world_.always_ok = false;
    EXPECT_EQ(world_.data().promotions, 0u);
  }

  World world_{1, DiskTestOptions(/*quorum=*/false)};
};

TEST_P(DiskFailovers, TheReplicaWithAWorkingDiskTakesOver) {
  Form(3, 6);
  BreakDisk(&world_, 3, {GetParam().faults, false});
  BreakDisk(&world_, 0, GetParam());
  ExpectTakeover(6);
  // Now all disks of the shard are bad.
  BreakDisk(&world_, 6, GetParam());
  world_.Run(10 * kDiskTestTimeoutMs);
  EXPECT_EQ(world_.data().promotions, 1u);
  EXPECT_TRUE(world_.Accepts(6));
}

TEST_P(DiskFailovers, AnElectionPrefersTheReplicaWithAWorkingDisk) {
  Form(3, 6);
  world_.write_rate = 0;
  const bool third_is_first = world_.id(3) < world_.id(6);
  BreakDisk(&world_, third_is_first ? 3 : 6, {GetParam().faults, false});
  world_.Run(kDiskTestTimeoutMs);
  world_.Crash(0);
  ASSERT_TRUE(world_.RunUntil(3 * kDiskTestTimeoutMs, [&] { return world_.Accepts(third_is_first ? 6 : 3); }));
  EXPECT_EQ(world_.data().promotions, 1u);
}

TEST_P(DiskFailovers, APrimaryWithoutAReplicaKeepsItsLease) {
  Form(3, 0);
  BreakDisk(&world_, 0, GetParam());
  ExpectNoChange();
}

TEST_P(DiskFailovers, APrimaryWaitsUntilItsReplicaIsRepaired) {
  Form(3, 1);
  for (const int n : {0, 3}) BreakDisk(&world_, n, GetParam());
  ExpectNoChange();
  BreakDisk(&world_, 3, {0, false});
  ExpectTakeover(3);
}

TEST_P(DiskFailovers, AReplicaWithNoFailoverIsNotAsked) {
  world_.configure = [](int n, bus::EngineOptions* options) { options->no_failover = n == 3; };
  Form(3, 1);
  BreakDisk(&world_, 0, GetParam());
  ExpectNoChange();
  EXPECT_EQ(FailoverReply(&world_, 3, bus::FailoverKind::kAgreed), "OK");
  ExpectTakeover(3);
}

TEST_P(DiskFailovers, OfTwoNodesThePrimaryMustSaveItsVote) {
  Form(1, 1);
  BreakDisk(&world_, 0, GetParam());
  if (!GetParam().state_file_fails) return ExpectTakeover(1);
  ExpectNoChange();
  EXPECT_TRUE(FailoverReply(&world_, 1, bus::FailoverKind::kAgreed).starts_with("ERR The primary cannot write"));
}

TEST_P(DiskFailovers, APrimaryThatMissesTheResultWritesNothingMore) {
  Form(3, 1);
  world_.on_send = [&](int from, int, bus::MessagePtr message) {
    if (from == 3 && message->has_vote_request() && message->vote_request().forced()) {
      for (int n = 1; n < world_.size(); ++n) world_.Cut(n, 0);
    }
    return message;
  };
  BreakDisk(&world_, 0, GetParam());
  ExpectTakeover(3);
}

TEST_P(DiskFailovers, WritesResumeAfterAFailedAttempt) {
  Form(3, 1);
  world_.SetDiskFull(1, true);
  world_.SetDiskFull(2, true);
  BreakDisk(&world_, 0, GetParam());
  ASSERT_TRUE(world_.RunUntil(2 * kDiskTestTimeoutMs, [&] { return world_.Holds(0); }));
  BreakDisk(&world_, 0, {0, GetParam().state_file_fails});
  world_.Run(6000);
  for (const int n : {0, 1, 2}) world_.SetDiskFull(n, false);
  EXPECT_TRUE(world_.RunUntil(kDiskTestTimeoutMs, [&] { return world_.Accepts(0); }));
  EXPECT_EQ(world_.data().promotions, 0u);
}

INSTANTIATE_TEST_SUITE_P(Faults, DiskFailovers,
                         testing::Values(BadDisk{bus::kLogFails, true}, BadDisk{bus::kLogFails, false},
                                         BadDisk{bus::kLogHangs, true}, BadDisk{bus::kSnapshotFails, true}));

using DiskFailoverCases = DiskFailovers;

TEST_F(DiskFailoverCases, AManualFailoverOutlastsAVoteThatCannotBeSaved) {
  Form(3, 1);
  world_.SetDiskFull(0, true);
  EXPECT_EQ(FailoverReply(&world_, 3, bus::FailoverKind::kAgreed), "OK");
  ExpectTakeover(3);
}

class QuorumDiskFailovers : public testing::TestWithParam<BadDisk> {};

TEST_P(QuorumDiskFailovers, OnlyAReplicaWithAWorkingDiskIsAReasonToFailOver) {
  QuorumCluster cluster(1, DiskTestOptions(/*quorum=*/true), 4, QuorumPlant::kNone);
  World& world = cluster.world();
  world.AddCluster(3, 1);
  cluster.Await("not formed", [&] { return cluster.Unsettled(); });
  const uint64_t promotions = world.data().promotions;
  BreakDisk(&world, 3, GetParam());
  cluster.Pass(world.node_timeout_ms());
  BreakDisk(&world, 0, GetParam());
  cluster.Pass(10 * world.node_timeout_ms());
  EXPECT_EQ(world.data().promotions, promotions);
  if (GetParam().faults == bus::kLogHangs) {
    EXPECT_EQ(FailoverReply(&world, 3, bus::FailoverKind::kForce), bus::kReplicaDiskFails);
  }
  BreakDisk(&world, 3, {0, false});
  cluster.Await("not replaced", [&] { return world.Accepts(3) ? "" : "the replica takes no writes"; });
  EXPECT_EQ(world.failure(), "") << world.Trace();
}

TEST_P(QuorumDiskFailovers, AnElectionPrefersTheReplicaWithAWorkingDisk) {
  QuorumCluster cluster(1, DiskTestOptions(/*quorum=*/true), 3, QuorumPlant::kNone);
  World& world = cluster.world();
  world.AddCluster(1, 2);
  cluster.Await("not formed", [&] { return cluster.Unsettled(); });
  const uint64_t promotions = world.data().promotions;
  const int first = world.id(1) < world.id(2) ? 1 : 2;
  BreakDisk(&world, first, GetParam());
  cluster.Pass(world.node_timeout_ms());
  world.Crash(0);
  cluster.Await("not replaced", [&] { return world.Accepts(3 - first) ? "" : "the other replica takes no writes"; });
  EXPECT_EQ(world.data().promotions, promotions + 1);
  EXPECT_EQ(world.failure(), "") << world.Trace();
}

INSTANTIATE_TEST_SUITE_P(Faults, QuorumDiskFailovers,
                         testing::Values(BadDisk{bus::kLogHangs, false}, BadDisk{bus::kSnapshotFails, false}));

}  // namespace
}  // namespace skein::sim
