#include "node/shards/commit_points.h"

#include <memory>

#include "gtest/gtest.h"
#include "node/api/refusals.h"
#include "node/shards/ack_board.h"
#include "storage/log/memory_log.h"

namespace skein::node {
namespace {

class CommitPolicies : public testing::Test {
 protected:
  CommitPolicies() {
    replica_.Reset(1);
    topology_.nodes.resize(1);
    topology_.nodes[0].primary = topology_.quorum.governed = topology_.quorum.leading = true;
    topology_.quorum.term = 7;
  }
  AckBoard::Seat InStep(storage::Lsn received) {
    AckBoard::Seat seat = acks_.Take("replica", "", 1, 0);
    seat.Acknowledge(received, 0, in_.now_ms);
    seat.KeepStep(in_.now_ms);
    return seat;
  }
  std::shared_ptr<CopyProgress> Await(uint64_t copy, storage::Lsn durable) {
    topology_.quorum.awaited.push_back(copy);
    fence_.Apply(topology_, 1);
    auto progress = copies_.Find(topology_.quorum.term, copy, 1, "");
    progress->shards[0].durable = durable;
    return progress;
  }
  CommitFailure Tick(CommitPolicy& policy, int64_t waited_ms = 0) {
    return policy.OnTick(in_, [waited_ms](int64_t ms) { return waited_ms > ms; });
  }

  AckBoard acks_{1};
  CopyBoard copies_;
  CommitInputs in_{.acks = &acks_,
                   .now_ms = 10'000,
                   .node_timeout_ms = 5000,
                   .min_replicas = 0,
                   .has_lease = true,
                   .is_replica = false};
  bus::Topology topology_;
  TermFence fence_{&copies_};
  ReplicaCommit replica_;
  QuorumCommit quorum_{&fence_, &replica_};
};

TEST_F(CommitPolicies, ReplicaStopsWaitingForASilentReplicaOnlyWithTheLease) {
  const AckBoard::Seat seat = InStep(40);
  EXPECT_EQ(replica_.Confirmed(in_, 0, 100), 40u);
  in_.has_lease = false;
  EXPECT_FALSE(Tick(replica_));
  in_.now_ms += 5001;
  EXPECT_EQ(replica_.Confirmed(in_, 0, 100), 40u);
  EXPECT_EQ(Tick(replica_).error, kCutOffUnconfirmed);
  in_.has_lease = true;
  EXPECT_EQ(replica_.Confirmed(in_, 0, 100), 100u);
}

TEST_F(CommitPolicies, ReplicaKeepsItsPointWhenASlowerReplicaJoins) {
  EXPECT_EQ(replica_.Confirmed(in_, 0, 100), 100u);
  const AckBoard::Seat seat = InStep(40);
  EXPECT_EQ(replica_.Confirmed(in_, 0, 200), 100u);
}

TEST_F(CommitPolicies, OnlyACopyInMemoryCommitsWhatItHasNotSynced) {
  const auto copy = Await(1, 80);
  const storage::MemoryLog log(100);
  CommitPoints points(&copies_, [this] { return in_; });
  points.Reset(1);
  points.fence().Apply(topology_, 1);
  Config config;
  const auto committed = [&](WriteCommit setting, bool logged) {
    config.write_commit = setting;
    points.Configure(config, logged);
    return points.Committed(0, log);
  };
  config.appendonly = true;
  EXPECT_EQ(committed(WriteCommit::kQuorumMemory, true), 0u) << "its ID is still on disk";
  copies_.SetConfirmsApplied(true);
  EXPECT_EQ(committed(WriteCommit::kQuorumMemory, true), 80u);
  EXPECT_EQ(committed(WriteCommit::kMemory, true), 80u);
  EXPECT_EQ(committed(WriteCommit::kQuorum, false), 80u) << "the AOF is still being created";
  EXPECT_EQ(committed(WriteCommit::kQuorum, true), 0u);
}

TEST_F(CommitPolicies, QuorumWaitsForTheSlowestCopy) {
  const auto first = Await(1, 80), second = Await(3, 60);
  EXPECT_EQ(quorum_.Confirmed(in_, 0, 50), 50u);
  EXPECT_EQ(quorum_.Confirmed(in_, 0, 100), 60u);
  first->probe = fence_.RequestProbe();
  EXPECT_EQ(fence_.AnsweredProbe(), 0u);
  second->probe = 1;
  EXPECT_EQ(fence_.AnsweredProbe(), 1u);
  EXPECT_FALSE(Tick(quorum_, 11'000));
  EXPECT_EQ(Tick(quorum_, 11'001).error, kQuorumOverdue);
}

TEST_F(CommitPolicies, ALeaseNeedsAPromiseOfEveryAwaitedCopyAndCountsFromTheProbe) {
  constexpr uint64_t kMs = 1'000'000, kSent = 5000 * kMs;
  const auto first = Await(1, 0), second = Await(3, 0);
  EXPECT_FALSE(copies_.lease().AsksForPromise(kSent));
  EXPECT_FALSE(fence_.CheckLease(kSent));
  EXPECT_TRUE(fence_.TakeProbeRequest());
  const uint64_t probe = copies_.lease().NextProbe(kSent);
  EXPECT_TRUE(copies_.lease().AsksForPromise(probe));
  first->OnProbeAnswer(probe, /*promise=*/true);
  second->OnProbeAnswer(probe, /*promise=*/false);
  EXPECT_FALSE(fence_.CheckLease(kSent + kMs));
  second->OnProbeAnswer(probe, /*promise=*/true);
  EXPECT_TRUE(fence_.CheckLease(kSent + 44 * kMs));
  EXPECT_FALSE(fence_.TakeProbeRequest());
  EXPECT_TRUE(fence_.CheckLease(kSent + 45 * kMs));
  EXPECT_TRUE(fence_.TakeProbeRequest());
  EXPECT_TRUE(fence_.CheckLease(kSent + 89 * kMs));
  EXPECT_FALSE(fence_.TakeProbeRequest()) << "the renewal is on its way";
  EXPECT_FALSE(fence_.CheckLease(kSent + 90 * kMs));
  Await(5, 0);
  EXPECT_FALSE(fence_.CheckLease(kSent + kMs));
}

TEST_F(CommitPolicies, QuorumAlsoWaitsForOtherReplicasWhileTooFewAreInSync) {
  Await(1, 80);
  const AckBoard::Seat seat = InStep(40);
  in_.min_replicas = 2;
  EXPECT_EQ(quorum_.Confirmed(in_, 0, 100), 40u);
  in_.min_replicas = 1;
  EXPECT_EQ(quorum_.Confirmed(in_, 0, 100), 80u);
}

TEST_F(CommitPolicies, QuorumCommitsNothingAfterItsTerm) {
  Await(1, 80);
  EXPECT_FALSE(fence_.Preview(topology_));
  ++topology_.quorum.term;
  EXPECT_EQ(fence_.Preview(topology_).error, kDeposed);
  topology_.quorum.leading = false;
  topology_.quorum.awaited.clear();
  fence_.Apply(topology_, 1);
  EXPECT_EQ(quorum_.Confirmed(in_, 0, 100), 0u);
}

TEST_F(CommitPolicies, TheClusterOverridesAWeakerDirective) {
  CommitPoints points(&copies_, [this] { return in_; });
  points.Reset(1);
  Config config;
  in_.min_replicas = 1;
  points.Configure(config, /*logged=*/true);
  EXPECT_FALSE(points.awaits_replicas() || points.on_disk() || points.CheckWrite(0, 10));
  config.write_commit = WriteCommit::kReplica;
  points.Configure(config, /*logged=*/true);
  EXPECT_EQ(points.CheckWrite(0, 10).error, kTooFewConfirmed);
  EXPECT_EQ(points.OnDemotion().error, kReplacedUnconfirmed);
  points.fence().Apply(topology_, 1);
  points.Configure(config, /*logged=*/true);
  EXPECT_TRUE(points.on_disk());
  EXPECT_FALSE(points.OnDemotion());
}

}  // namespace
}  // namespace skein::node
