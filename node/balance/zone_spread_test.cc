#include "node/balance/zone_spread.h"

#include <gtest/gtest.h>

#include <functional>

#include "node/balance/cluster_testing.h"

namespace skein::node {
namespace {

class ZoneSpreadTest : public testing::Test {
 protected:
  static constexpr int64_t kSettleMs = 1000;

  ZoneSpreadTest() { Reset(); }
  // This node is the replica in zone b that is to take over.
  void Reset() {
    cluster_ = ClusterInZones({"ba", "ac", "ca"});
    cluster_.placement.primaries = 3;
    cluster_.placement.replicas = 1;
    FailOver(&cluster_, 1);
  }
  // How often it asks for a failover.
  int Pass(int64_t ms) {
    int asked = 0;
    for (const int64_t end = now_ + ms; now_ < end; now_ += 100) {
      cluster_.version = static_cast<uint64_t>(now_);
      asked += spread_.Due(cluster_, kSettleMs, now_);
    }
    return asked;
  }

  bus::Topology cluster_;
  ZoneSpread spread_;
  int64_t now_ = 100;
};

TEST_F(ZoneSpreadTest, WaitsLongerAfterEachFailure) {
  EXPECT_EQ(Pass(kSettleMs), 0);
  EXPECT_EQ(Pass(100), 1);
  EXPECT_EQ(Pass(14 * kSettleMs), 3);
}

TEST_F(ZoneSpreadTest, WaitsForTheEndOfARollingUpgrade) {
  for (size_t restarted = 2; restarted < 6; ++restarted) {
    EXPECT_EQ(Pass(kSettleMs - 200), 0);
    cluster_.nodes[restarted].link_up = false;
    EXPECT_EQ(Pass(100), 0);
    cluster_.nodes[restarted].link_up = true;
  }
  EXPECT_EQ(Pass(2 * kSettleMs), 1);
}

TEST_F(ZoneSpreadTest, PassesOverAReplicaThatIsNotInSync) {
  cluster_.placement.replicas = 0;
  cluster_.quorum.groups = {{"0", 1, 0, 1, {1}, {1}}};
  EXPECT_EQ(Pass(5 * kSettleMs), 0);
  cluster_.quorum.groups[0].members.push_back(0);
  EXPECT_EQ(Pass(2 * kSettleMs), 1);
}

TEST_F(ZoneSpreadTest, NeedsAHealthyClusterAtRest) {
  const std::function<void()> troubles[] = {
      [&] { cluster_.ok = false; },
      [&] { cluster_.nodes[3].fail = true; },
      [&] { cluster_.nodes[3].loading = true; },
      [&] { cluster_.nodes[2].leaving = true; },
      [&] { cluster_.nodes[2].stage = bus::GroupStage::kDraining; },
      [&] { cluster_.nodes[2].stage = bus::GroupStage::kFilling; },
      [&] { cluster_.transfers.emplace_back(); },
      [&] { cluster_.quorum.state = bus::QuorumState::kStarting; },
  };
  for (const auto& trouble : troubles) {
    Reset();
    trouble();
    EXPECT_EQ(Pass(5 * kSettleMs), 0) << &trouble - troubles;
  }
  Reset();
  EXPECT_EQ(Pass(2 * kSettleMs), 1);
}

}  // namespace
}  // namespace skein::node
