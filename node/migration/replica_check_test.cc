#include "node/migration/replica_check.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

class ReplicaCheck : public testing::Test {
 protected:
  ReplicaCheck() {
    for (const char* id : {"me", "a", "b"}) {
      bus::TopologyNode& node = topology_->nodes.emplace_back();
      node.SetIdentity({.id = id, .ip = id});
      node.port = 7000;
      node.primary = topology_->nodes.size() == 1;
      node.primary_index = node.primary ? bus::kNobody : 0;
    }
  }
  static AckBoard::View Flow(const std::string& id, storage::Lsn received = 10, storage::Lsn durable = 0) {
    return {id, "ip", 7000, {{AckBoard::Stage::kOnline, received, durable, 0}}};
  }
  std::string Lagging(const std::vector<AckBoard::View>& flows) const {
    const bus::TopologyNode* const node = FindLaggingReplica(*topology_, flows, goal_);
    return node == nullptr ? "" : node->id();
  }

  const std::unique_ptr<bus::Topology> topology_ = std::make_unique<bus::Topology>();
  ReplicaGoal goal_{.ends = {10}, .durable = true, .unreachable_too = true};
};

TEST_F(ReplicaCheck, EachReplicaNeedsItsOwnFlow) {
  EXPECT_EQ(Lagging({Flow("a"), Flow("b")}), "");
  EXPECT_EQ(Lagging({Flow("a"), Flow("b", 9)}), "b");
  EXPECT_EQ(Lagging({Flow("a"), Flow("stranger")}), "b");
  EXPECT_EQ(Lagging({Flow("a", 10, 9), Flow("b", 10, 10)}), "a");
}

TEST_F(ReplicaCheck, AFailedReplicaCountsIfItCouldBeElected) {
  topology_->nodes[2].fail = true;
  EXPECT_EQ(Lagging({Flow("a")}), "b");
  topology_->nodes[2].no_failover = true;
  EXPECT_EQ(Lagging({Flow("a")}), "");
}

}  // namespace
}  // namespace skein::node
