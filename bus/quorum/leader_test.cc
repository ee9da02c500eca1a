#include "bus/quorum/leader.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

class GrowingCluster : public testing::Test {
 protected:
  GrowingCluster() {
    consensus_.SetSelf(Id(1));
    consensus_.Learn(first_);
    for (int n = 1; n <= 60; ++n) cluster_.eligible.push_back({.id = Id(n), .connected = n <= 20});
  }
  bool ProposesAfter(int64_t ms) {
    cluster_.now += ms;
    leader_.Tend({});
    return consensus_.proposer() != nullptr;
  }

  FakeCluster cluster_;
  Random random_{1};
  Consensus consensus_{&cluster_, &random_};
  const ConfigurationPtr first_ = Shared(FirstConfiguration());
  Leader leader_{&cluster_, &consensus_, CopyOn(1), first_};
};

TEST_F(GrowingCluster, ChangesItsVotersOnceAllNodesAreConnected) {
  for (size_t n = 20; n < 60; ++n) {
    cluster_.eligible[n].connected = true;
    ASSERT_FALSE(ProposesAfter(300));
  }
  EXPECT_TRUE(ProposesAfter(cluster_.timeout_ms()));
}

TEST_F(GrowingCluster, ReplacesAFailedVoterAtOnce) {
  cluster_.suspected.insert(Id(2));
  cluster_.eligible[1].suspected = true;
  EXPECT_TRUE(ProposesAfter(0));
}

TEST_F(GrowingCluster, KeepsItsNewVotersDuringTheFailovers) {
  ASSERT_FALSE(ProposesAfter(0));
  cluster_.suspected.insert(Id(2));
  cluster_.eligible[1].suspected = true;
  ASSERT_TRUE(ProposesAfter(cluster_.timeout_ms()));
  const ConfigurationPtr chosen = consensus_.proposer()->wanted();
  consensus_.Learn(chosen);
  leader_.OnSaved(chosen);
  cluster_.eligible[19].owner = true;
  EXPECT_FALSE(ProposesAfter(300));
  EXPECT_TRUE(ProposesAfter(cluster_.timeout_ms()));
}

TEST_F(GrowingCluster, WithdrawsARemovalThatNoVoterHasAcceptedWhenTheReplicaAnswers) {
  Configuration next = first_->Successor();
  next.members.push_back(CopyOn(2));
  consensus_.Learn(Shared(next));
  leader_.OnSaved(Shared(next));
  cluster_.silent = {Id(2)};
  leader_.in_sync().OnReport({}, {1}, /*needed=*/true, InSyncSet::Health::kWell);
  ASSERT_TRUE(ProposesAfter(0));
  ASSERT_FALSE(consensus_.proposer()->wanted()->HasMember(CopyOn(2)));
  cluster_.silent.clear();
  EXPECT_FALSE(ProposesAfter(0));
}

TEST_F(GrowingCluster, WaitsLongerForRunningVotersBeforeItStops) {
  Configuration next = first_->Successor();
  next.members.push_back(CopyOn(2));
  cluster_.suspected = {Id(2), Id(3)};
  leader_.OnSaved(Shared(next));
  cluster_.now += cluster_.timeout_ms() / 2;
  EXPECT_EQ(leader_.stop(0), Leader::Stop::kNoMajority);
  cluster_.suspected.erase(Id(3));
  EXPECT_EQ(leader_.stop(0), Leader::Stop::kNone);
  EXPECT_EQ(leader_.stop(1), Leader::Stop::kTooFewReplicas);
  cluster_.now += cluster_.timeout_ms() / 2;
  EXPECT_EQ(leader_.stop(0), Leader::Stop::kNoMajority);
}

}  // namespace
}  // namespace skein::bus::quorum
