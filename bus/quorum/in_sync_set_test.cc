#include "bus/quorum/in_sync_set.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

class InSyncSetTest : public testing::Test {
 protected:
  InSyncSetTest() { set_.OnSaved(saved_); }
  void Report(std::vector<uint64_t> durable, const std::vector<uint64_t>& ends, bool needed = false) {
    cluster_.now += 100;
    replica_.durable = std::move(durable);
    own_.replicas = {replica_};
    if (second_.connected) own_.replicas.push_back(second_);
    own_.durable = ends;
    set_.OnReport(own_, ends, needed, health_);
  }
  Configuration Proposal(uint32_t min_replicas = 0) {
    Configuration next = saved_.Successor();
    for (const auto& removal : set_.Removals(saved_, min_replicas)) std::erase(next.members, removal.member);
    if (next.members == saved_.members) set_.ProposeAddition(&next);
    return next;
  }
  void MakeMember() {
    saved_.members.push_back(CopyOn(2));
    set_.OnSaved(saved_);
  }
  void MakeTwoMembers() {
    second_.connected = true;
    saved_.members.push_back(CopyOn(3));
    MakeMember();
  }
  // Replies wait, and the second replica confirms everything at once.
  void Trail(int reports) {
    while (reports-- > 0) {
      second_.durable = std::vector<uint64_t>(2, ++end_);
      Report(replica_.durable, second_.durable, /*needed=*/true);
    }
  }
  void StaySilent(int64_t ms) {
    for (replica_.silent_ms = 0; replica_.silent_ms <= ms; replica_.silent_ms += 100) Report({1, 1}, {2, 2});
  }

  FakeCluster cluster_;
  Configuration saved_ = FirstConfiguration();
  InSyncSet set_{&cluster_, CopyOn(1), kTerm};
  ReplicaReport replica_{Id(2).Hex(), CopyOn(2).copy, kTerm, /*connected=*/true, /*left=*/false, 0, {}};
  ReplicaReport second_{Id(3).Hex(), CopyOn(3).copy, kTerm, /*connected=*/false, /*left=*/false, 0, {}};
  CopyReport own_;
  InSyncSet::Health health_ = InSyncSet::Health::kWell;
  uint64_t end_ = 10;
  const std::vector<uint64_t> replica_only_ = {CopyOn(2).copy};
};

TEST_F(InSyncSetTest, AReplicaIsProposedWhenItHasAllThatWasCommittedWithoutIt) {
  Report({4, 5}, {5, 5});
  EXPECT_TRUE(set_.awaited().empty());
  Report({5, 5}, {5, 5});
  EXPECT_EQ(set_.awaited(), replica_only_);
  Report({5, 5}, {5, 5});
  EXPECT_EQ(Proposal().members.size(), 1u) << "a loop may still commit without it";
  set_.OnApplied(set_.version());
  Report({8, 7}, {8, 8});
  EXPECT_EQ(Proposal().members.size(), 1u) << "one storage shard is behind";
  Report({8, 8}, {9, 9});
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));

  replica_.connected = false;
  StaySilent(2000);
  EXPECT_EQ(set_.awaited(), replica_only_) << "the proposal may still be chosen";
}

TEST_F(InSyncSetTest, ASilentReplicaIsNotAwaitedAlthoughItHasEveryRecord) {
  replica_.silent_ms = 1000;
  Report({5, 5}, {5, 5});
  EXPECT_TRUE(set_.awaited().empty());
  replica_.silent_ms = 0;
  Report({5, 5}, {5, 5});
  EXPECT_EQ(set_.awaited(), replica_only_);
}

TEST_F(InSyncSetTest, AFlowOfAnotherTermDoesNotCount) {
  replica_.term = kTerm + 1;
  Report({5, 5}, {5, 5});
  EXPECT_TRUE(set_.awaited().empty());
}

TEST_F(InSyncSetTest, ASilentMemberIsAwaitedUntilItsRemovalIsSaved) {
  MakeMember();
  StaySilent(800);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  StaySilent(1100);
  EXPECT_TRUE(Proposal(/*min_replicas=*/1).HasMember(CopyOn(2)));
  const Configuration next = Proposal();
  EXPECT_FALSE(next.HasMember(CopyOn(2)));
  EXPECT_EQ(set_.awaited(), replica_only_);
  set_.OnSaved(next);
  EXPECT_TRUE(set_.awaited().empty());
}

TEST_F(InSyncSetTest, AFormerPrimaryHasAQuorumTimeoutToConnect) {
  MakeMember();
  replica_.connected = false;
  cluster_.loading.insert(Id(2));
  Report({}, {2, 2}, /*needed=*/true);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  Report({}, {2, 2}, /*needed=*/true);
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, AStoppedMemberStaysUntilItIsNeeded) {
  MakeMember();
  replica_.connected = false;
  replica_.left = true;
  cluster_.suspected.insert(Id(2));
  StaySilent(3000);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  EXPECT_TRUE(set_.good_replicas().empty());
  EXPECT_TRUE(set_.AllHave({2, 2})) << "it must not delay a planned failover";
  Report({1, 1}, {2, 2}, /*needed=*/true);
  EXPECT_FALSE(set_.AllHave({2, 2}));
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, AStoppedMemberIsRemovedInTheEnd) {
  MakeMember();
  set_.OnStopped(Id(2));
  replica_.connected = false;
  StaySilent(4100);
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, APauseOfThePrimaryIsNotHeldAgainstAMember) {
  MakeMember();
  Report({1, 1}, {2, 2});
  cluster_.now += replica_.silent_ms = 5000;
  Report({1, 1}, {2, 2});
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, ANewCopyOnAMemberNodeIsNotThatMember) {
  MakeMember();
  ++replica_.copy;
  Report({0, 0}, {5, 5});
  EXPECT_EQ(Proposal().members, std::vector{CopyOn(1)});
}

TEST_F(InSyncSetTest, AMemberThatDoesNotAnswerTheBusLeavesAsSoonAsAReplyWaits) {
  MakeMember();
  replica_.connected = false;
  cluster_.silent.insert(Id(2));
  Report({1, 1}, {1, 1});
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  Report({1, 1}, {2, 2}, /*needed=*/true);
  EXPECT_TRUE(Proposal(/*min_replicas=*/1).HasMember(CopyOn(2)));
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, AStuckPrimaryRemovesNobody) {
  MakeMember();
  for (replica_.silent_ms = 500; replica_.silent_ms < 5000; replica_.silent_ms += 100) {
    own_.unread_ms += 100;
    Report({1, 1}, {2, 2}, /*needed=*/true);
  }
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  own_.unread_ms = 0;
  health_ = InSyncSet::Health::kDiskStalled;
  set_.OnLeft(Id(2));
  Report({1, 1}, {2, 2}, /*needed=*/true);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, TheOnlyReplicaMayBeSlowUntilRepliesWouldFail) {
  MakeMember();
  for (uint64_t lsn = 1; lsn < 20; ++lsn) Report({lsn, lsn}, {100, 100}, /*needed=*/true);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  EXPECT_EQ(set_.slow(), std::vector{Id(2)});
  for (uint64_t lsn = 20; lsn < 23; ++lsn) Report({lsn, lsn}, {100, 100}, /*needed=*/true);
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2))) << "progress is no excuse";
}

TEST_F(InSyncSetTest, OfTwoCopiesThatTrailEachOtherOneStays) {
  MakeTwoMembers();
  second_.durable = {1, 2};
  for (int i = 0; i < 4; ++i) Report({2, 1}, {2, 2}, /*needed=*/true);
  EXPECT_EQ(Proposal().members.size(), 2u);
}

TEST_F(InSyncSetTest, ACopyThatIsAlmostAsFastAsTheOtherStays) {
  MakeTwoMembers();
  second_.durable = {1, 1};
  for (int i = 0; i < 8; ++i) Report({1, 1}, {2, 2}, /*needed=*/true);
  second_.durable = {2, 2};
  for (int i = 0; i < 5; ++i) Report({1, 1}, {2, 2}, /*needed=*/true);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, ASlowCopyLeavesAndIsReadmittedLaterEachTime) {
  MakeTwoMembers();
  replica_.durable = {1, 1};
  int waited_before = 0;
  for (int round = 0; round < 3; ++round) {
    Trail(2);
    EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
    Trail(1);
    saved_ = Proposal();
    ASSERT_FALSE(saved_.HasMember(CopyOn(2)));
    set_.OnSaved(saved_);
    int waited = 0;
    for (; !saved_.HasMember(CopyOn(2)) && waited < 100; ++waited) {
      Report(second_.durable, second_.durable);
      set_.OnApplied(set_.version());
      saved_ = Proposal();
    }
    set_.OnSaved(saved_);
    EXPECT_GT(waited, waited_before + 3);
    waited_before = waited;
  }
}

TEST_F(InSyncSetTest, TheNamedPrimaryIsNeverRemoved) {
  MakeMember();
  set_.OnLeft(Id(2));
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
  saved_.primary = Id(2);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, OnlyAnUnattendedPrimaryRemovesASoleSlowReplicaAfterASecond) {
  MakeMember();
  const auto wait = [this](int reports) {
    while (reports-- > 0) Report({1, 1}, {2, 2}, /*needed=*/true);
  };
  set_.SetPolicy({.unattended = true});
  wait(9);
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  wait(3);
  EXPECT_FALSE(Proposal().HasMember(CopyOn(2)));
  set_.SetReach({.since_starvation = false});
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
  set_.SetReach({});
  set_.SetPolicy({});
  EXPECT_TRUE(Proposal().HasMember(CopyOn(2)));
}

TEST_F(InSyncSetTest, OfTwoReplicasThatAreNeverPromotedTheNeededOneStays) {
  cluster_.never_promoted = {Id(2), Id(3)};
  set_.SetPolicy({.unattended = true, .min_replicas = 1});
  MakeTwoMembers();
  Report({1, 1}, {1, 1});
  saved_ = Proposal();
  EXPECT_EQ(saved_.members.size(), 2u);
  EXPECT_EQ(set_.awaited().size(), 2u);
  set_.OnSaved(saved_);
  EXPECT_EQ(Proposal().members.size(), 2u);
}

}  // namespace
}  // namespace skein::bus::quorum
