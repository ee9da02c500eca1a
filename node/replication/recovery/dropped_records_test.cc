#include "node/replication/recovery/dropped_records.h"

#include "gtest/gtest.h"
#include "node/shards/quorum_commit.h"

namespace skein::node {
namespace {

TEST(DroppedRecords, AreHarmlessOnlyWithinTheIntactHistoryOfTheirFlowsTerm) {
  const bus::IntactHistory intact{.term = 7, .from = {100, 300}};
  const std::vector<storage::Reign> history = {{.epoch = 1}};
  EXPECT_TRUE(NeverAcknowledged({7, 0, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 0, 99}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 1, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 2, 900}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({9, 0, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({0, 0, 100}, history, {.from = {100}}));
  CommitCeiling ceiling;
  EXPECT_FALSE(NeverAcknowledged({7, 0, 100}, nullptr, nullptr, ceiling));
}

TEST(DroppedRecords, ARepeatedAnnouncementCoversOnlyRecordsFromBeforeItsElection) {
  const bus::IntactHistory intact{.term = 7, .from = {100}, .epochs = {4}};
  EXPECT_TRUE(NeverAcknowledged({9, 0, 200}, {{.epoch = 4}}, intact));
  EXPECT_FALSE(NeverAcknowledged({9, 0, 200}, {{.epoch = 4}, {.epoch = 5, .first_lsn = 150}}, intact));
}

TEST(DroppedRecords, CountIfAnUnelectedPrimaryWroteThem) {
  const bus::IntactHistory intact{.term = 7, .from = {100}, .epochs = {4}};
  EXPECT_TRUE(NeverAcknowledged({7, 0, 200}, {{.epoch = 1}, {.epoch = 4, .first_lsn = 200}}, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 0, 200}, {{.epoch = 1}, {.epoch = 2, .first_lsn = 200}}, intact));
}

// This node is elected in epoch 4, and its reign begins at LSN 100.
class OwnDroppedRecords : public ::testing::Test {
 protected:
  void Apply(const bus::QuorumStatus& status) {
    bus::Topology topology;
    topology.nodes.resize(1);
    topology.nodes[0].SetIdentity({});
    topology.nodes[0].primary = true;
    topology.nodes[0].config_epoch = 4;
    topology.quorum = status;
    fence_.Apply(topology, 1);
  }
  // The in-sync set has this node and `replicas` others.
  static bus::QuorumStatus Leading(std::vector<uint64_t> awaited, size_t replicas) {
    bus::QuorumStatus status;
    status.governed = status.leading = true;
    status.term = 7;
    status.awaited = std::move(awaited);
    bus::ShardConfiguration& group = status.groups.emplace_back();
    group.primary = 0;
    group.members.resize(1 + replicas);
    return status;
  }
  void Await(std::vector<uint64_t> copies, bool leading = true) {
    bus::QuorumStatus status = Leading(std::move(copies), /*replicas=*/0);
    status.leading = leading;
    Apply(status);
  }
  bool Harmless(storage::Lsn from, uint64_t epoch = 4) {
    return NeverCommitted({9, 0, from}, {{.epoch = 1}, {.epoch = epoch, .first_lsn = 100}}, board_.ceiling());
  }

  CopyBoard board_;
  TermFence fence_{&board_};
};

TEST_F(OwnDroppedRecords, AreHarmlessBeyondWhatAnAwaitedCopyHasConfirmed) {
  Await({1});
  EXPECT_TRUE(Harmless(100));
  EXPECT_FALSE(Harmless(99));
  board_.Find(7, 1, 1, "")->shards[0].durable = 200;
  Await({}, /*leading=*/false);
  EXPECT_TRUE(Harmless(200));
  EXPECT_FALSE(Harmless(199));
  EXPECT_FALSE(Harmless(200, /*epoch=*/5));
}

TEST_F(OwnDroppedRecords, CountIfACopyThatLeftHasNotRejoinedTheInSyncSet) {
  Await({1});
  Await({});
  Await({1});
  EXPECT_FALSE(Harmless(200));
}

TEST_F(OwnDroppedRecords, AreHarmlessBeyondWhatACopyThatHasRejoinedHasConfirmed) {
  Await({1});
  Await({});
  Await({1});
  board_.Find(7, 1, 1, "")->shards[0].durable = 300;
  Apply(Leading({1}, /*replicas=*/1));
  Await({}, /*leading=*/false);
  EXPECT_TRUE(Harmless(300));
  EXPECT_FALSE(Harmless(299));
}

TEST_F(OwnDroppedRecords, CountBeyondACopyThatIsStillCatchingUpBesideAMember) {
  Await({1});
  board_.Find(7, 1, 1, "")->shards[0].durable = 300;
  Apply(Leading({1, 2}, /*replicas=*/1));
  EXPECT_FALSE(Harmless(299));
}

TEST_F(OwnDroppedRecords, CountIfAnEarlierTermOfTheReignMayHaveCommittedThem) {
  Await({1});
  bus::QuorumStatus later = Leading({1}, /*replicas=*/1);
  later.term = 8;
  Apply(later);
  Apply(later);
  EXPECT_FALSE(Harmless(200));
}

TEST_F(OwnDroppedRecords, CountIfTheModeWasOffForAPartOfTheReign) {
  Apply({});
  Await({1});
  EXPECT_FALSE(Harmless(200));
}

TEST_F(OwnDroppedRecords, CountOnceTheModeIsOff) {
  Await({1});
  Apply({});
  EXPECT_FALSE(Harmless(200));
}

}  // namespace
}  // namespace skein::node
