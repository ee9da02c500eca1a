#include "node/balance/readiness.h"

#include <gtest/gtest.h>

#include "node/balance/cluster_testing.h"

namespace skein::node {
namespace {

// This node is a spare. Nodes 1 and 3 are primaries, and 2 and 4 their replicas.
class ReadinessTest : public testing::Test {
 protected:
  ReadinessTest() { cluster_.nodes[0].slot_count = 0; }
  bool Ready() const { return WhyNotSynchronized(cluster_, state_).empty(); }
  void Follow() {
    cluster_.nodes[0] = cluster_.nodes[2];
    state_.has_data = state_.linked = state_.was_linked = true;
  }

  bus::Topology cluster_ = ClusterInZones({"a", "ab", "ab"});
  ReplicationState state_{.fills_up_to = 1};
};

TEST_F(ReadinessTest, ASpareWaitsForEveryShard) {
  EXPECT_TRUE(Ready());
  for (const size_t node : {3, 4}) {
    cluster_.nodes[node].link_up = false;
    EXPECT_FALSE(Ready());
    cluster_.nodes[node].link_up = true;
  }
  cluster_.nodes[4].loading = true;
  EXPECT_FALSE(Ready());
  cluster_.nodes[3].stage = bus::GroupStage::kDraining;
  EXPECT_TRUE(Ready());
}

TEST_F(ReadinessTest, ANodeThatTakesNoPlaceDoesNotWait) {
  cluster_.nodes[4].fail = true;
  cluster_.nodes[0].stage = bus::GroupStage::kForming;
  EXPECT_TRUE(Ready());
  cluster_.nodes[0].stage = bus::GroupStage::kNone;
  EXPECT_FALSE(Ready());
  state_.fills_up_to.reset();
  EXPECT_TRUE(Ready());
}

TEST_F(ReadinessTest, AReplicaNeedsItsDataAndItsLink) {
  Follow();
  EXPECT_TRUE(Ready());
  state_.linked = false;
  EXPECT_FALSE(Ready());
  cluster_.nodes[1].link_up = false;
  EXPECT_TRUE(Ready()) << "its primary is down";
  state_.was_linked = false;
  EXPECT_FALSE(Ready()) << "it has just started";
  cluster_.nodes[1].pfail = true;
  EXPECT_TRUE(Ready());
  state_.has_data = false;
  EXPECT_FALSE(Ready());
}

TEST_F(ReadinessTest, AQuorumReplicaIsInSyncAndItsPredecessorDoesNotVote) {
  Follow();
  cluster_.nodes[2].successor = 0;
  cluster_.quorum.groups = {{"1", 1, 0, 1, {1}, {0, 1, 3}}, {"3", 1, 0, 3, {3, 4}, {1, 3, 4}}};
  EXPECT_FALSE(Ready());
  cluster_.quorum.groups[0].members.push_back(0);
  EXPECT_TRUE(Ready());
  cluster_.quorum.groups[1].voters = {2, 3, 4};
  cluster_.nodes[2].fail = true;
  EXPECT_FALSE(Ready());
  cluster_.nodes[4].fail = true;
  EXPECT_TRUE(Ready()) << "that shard cannot replace its voters";
}

}  // namespace
}  // namespace skein::node
