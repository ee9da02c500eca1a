#include "bus/state/own_state.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace skein::bus {

namespace {

class OwnStateTest : public testing::Test {
 protected:
  OwnStateTest() {
    own_.NewIdentity(&random_);
    own_.Claim(Range(0, 9));
    Save();
    peer_.id = NewId();
    peer_.shard_id = NewId();
  }

  static SlotSet Range(uint16_t first, uint16_t last) { return ToSet({{first, last}}); }
  NodeId NewId() { return NodeId::Make(&random_); }
  // Returns the requests that the write answers.
  std::vector<uint64_t> Save() {
    OwnState::Write write = own_.BeginWrite(own_.durable(), /*unassigns=*/false);
    own_.OnDurable(std::move(write.record));
    std::vector<uint64_t> requests;
    requests.reserve(write.waiting.size());
    for (const Waiting& waiting : write.waiting) requests.push_back(waiting.request);
    return requests;
  }

  Random random_{1};
  Dirty dirty_;
  OwnState own_{&dirty_};
  Record peer_;
};

TEST_F(OwnStateTest, AClaimOpensWithTheWriteThatContainsIt) {
  own_.Claim(Range(10, 19));
  const OwnState::Write write = own_.BeginWrite(own_.durable(), /*unassigns=*/false);
  own_.Claim(Range(20, 29));
  EXPECT_EQ(own_.slots().open(), Range(0, 9));
  own_.OnDurable(write.record);
  EXPECT_EQ(own_.slots().open(), Range(0, 19));
  EXPECT_TRUE(dirty_.Has(Dirty::kSaveNow));
}

TEST_F(OwnStateTest, AReleaseClosesAtOnceAndEndsWhenItsTopologyIsApplied) {
  own_.Release(Range(5, 9), {{7, "OK"}});
  EXPECT_EQ(own_.slots().open(), Range(0, 4));
  EXPECT_FALSE(own_.OnTopologyApplied(1));
  own_.OnPublished(2);
  EXPECT_FALSE(own_.OnTopologyApplied(1));
  EXPECT_TRUE(Save().empty());
  EXPECT_EQ(own_.slots().durable(), Range(0, 9));

  own_.Release(Range(0, 0), {{8, "OK"}});
  own_.OnPublished(3);
  EXPECT_TRUE(own_.OnTopologyApplied(2));
  EXPECT_TRUE(dirty_.Has(Dirty::kSaveNow));
  EXPECT_EQ(own_.ReleasedSinceLastWrite(), Range(5, 9));
  EXPECT_EQ(Save(), std::vector<uint64_t>{7});
  EXPECT_EQ(own_.slots().durable(), Range(0, 4));
  EXPECT_EQ(own_.slots().closing(), Range(0, 0));
}

TEST_F(OwnStateTest, ACancelledReleaseKeepsTheSlotsAndIsStillAnswered) {
  own_.Release(Range(0, 9), {{7, "OK"}});
  own_.OnPublished(1);
  own_.CancelRelease(Range(0, 4));
  EXPECT_TRUE(own_.OnTopologyApplied(1));
  EXPECT_EQ(Save(), std::vector<uint64_t>{7});
  EXPECT_EQ(own_.slots().open(), Range(0, 4));
}

TEST_F(OwnStateTest, SlotsThatAreClaimedAgainSurviveAnEarlierRelease) {
  own_.Release(Range(0, 9), {});
  own_.OnPublished(1);
  own_.Claim(Range(0, 4));
  EXPECT_TRUE(own_.OnTopologyApplied(1));
  Save();
  EXPECT_EQ(own_.slots().open(), Range(0, 4));
}

TEST_F(OwnStateTest, OnlyAChangeRaisesTheVersion) {
  const uint64_t version = own_.record().version();
  own_.Claim(Range(0, 0));
  Save();
  EXPECT_EQ(own_.durable()->version(), version);
  own_.SetIp("192.0.2.1");
  Save();
  EXPECT_EQ(own_.durable()->version(), version + 1);
}

TEST_F(OwnStateTest, FollowDropsWhatOnlyAPrimaryHas) {
  own_.SetElectorate(/*own=*/true, {NewId()});
  own_.ReserveEpoch(5);
  own_.StartImporting(20, NewId());
  own_.AddTransfer({NewId(), TransferStage::kExpected, NewId(), {{30, 39}}});
  own_.Follow(peer_);
  EXPECT_EQ(own_.record().primary_id(), peer_.id.Bytes());
  EXPECT_EQ(own_.record().shard_id(), peer_.shard_id.Bytes());
  EXPECT_EQ(own_.record().reserved_epoch(), 0U);
  EXPECT_TRUE(own_.Witnesses().empty());
  EXPECT_TRUE(own_.importing().empty());
  EXPECT_TRUE(own_.transfers().empty());
}

TEST_F(OwnStateTest, PromoteInheritsFromThePredecessor) {
  const NodeId other = NewId();
  peer_.own_electorate = true;
  peer_.witnesses = {NodeId::FromBytes(own_.record().id()).value_or(NodeId()), other};
  peer_.migrating.push_back({other, {{29, 30}}});
  peer_.transfers.push_back({NewId(), TransferStage::kExpected, NewId(), {{40, 49}}});
  own_.Follow(peer_);
  own_.SetConfigEpoch(9);
  own_.Promote(peer_, Range(20, 29), 7);
  EXPECT_TRUE(own_.record().primary_id().empty());
  EXPECT_EQ(own_.slots().claimed(), Range(20, 29));
  EXPECT_TRUE(own_.slots().open().none());
  EXPECT_EQ(own_.record().config_epoch(), 9U);
  EXPECT_EQ(own_.record().elected_epoch(), 7U);
  EXPECT_EQ(own_.Witnesses(), (std::vector{peer_.id, other}));
  EXPECT_EQ(own_.migrating(), (PeersBySlot{{29, other}}));
  EXPECT_EQ(own_.transfers().at(0).stage, TransferStage::kInDoubt);
}

TEST_F(OwnStateTest, ResetLeavesTheShardAndLosesNoRequest) {
  own_.Release(Range(0, 9), {{7, "OK"}});
  own_.Follow(peer_);
  own_.Reset(&random_);
  EXPECT_FALSE(own_.started());
  EXPECT_TRUE(own_.slots().claimed().none());
  EXPECT_NE(own_.record().shard_id(), peer_.shard_id.Bytes());
  EXPECT_EQ(Save(), std::vector<uint64_t>{7});
  EXPECT_EQ(own_.waiting(), 0U);
}

TEST_F(OwnStateTest, OnlyNewOptionsSuspendTheRecord) {
  EngineOptions options;
  own_.AdoptOptions(options);
  Save();
  own_.AdoptOptions(options);
  EXPECT_TRUE(own_.started());
  ++options.port;
  own_.AdoptOptions(options);
  EXPECT_FALSE(own_.started());
}

}  // namespace

}  // namespace skein::bus
