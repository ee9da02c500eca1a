#include "node/balance/zone_spread.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <random>

#include "node/balance/cluster_testing.h"

namespace skein::node {
namespace {

// The sum of the squares of the primaries in each zone, which is least when they are spread best.
int Crowding(const bus::Topology& cluster) {
  std::map<std::string, int> primaries;
  for (const bus::TopologyNode& node : cluster.nodes) primaries[node.zone()] += node.primary;
  int sum = 0;
  for (const auto& [zone, count] : primaries) sum += count * count;
  return sum;
}

// Tries every choice of primaries among the nodes from `first` on.
int LeastCrowding(bus::Topology* cluster, size_t first, size_t shard_size) {
  if (first == cluster->nodes.size()) return Crowding(*cluster);
  int least = INT32_MAX;
  for (size_t i = first; i < first + shard_size; ++i) {
    if (!cluster->nodes[i].primary) FailOver(cluster, static_cast<bus::NodeIndex>(i));
    least = std::min(least, LeastCrowding(cluster, first + shard_size, shard_size));
  }
  return least;
}

TEST(ZoneFailovers, EndWithTheBestSpread) {
  std::mt19937 random(1);
  for (int round = 0; round < 300; ++round) {
    const size_t shard_size = 2 + random() % 2, zones = 2 + random() % 4;
    std::vector<std::string> shards(1 + random() % 5);
    for (std::string& shard : shards) {
      while (shard.size() < shard_size) shard += static_cast<char>('a' + random() % zones);
    }
    SCOPED_TRACE(testing::PrintToString(shards));
    bus::Topology cluster = ClusterInZones(shards), tried = cluster;
    const int least = LeastCrowding(&tried, 0, shard_size);
    for (size_t failovers = 0; NextZoneFailover(cluster) != bus::kNobody; ++failovers) {
      const int before = Crowding(cluster);
      ASSERT_GT(before, least);
      ASSERT_LT(failovers, 2 * shards.size());
      FailOver(&cluster, NextZoneFailover(cluster));
      ASSERT_LE(Crowding(cluster), before);
    }
    EXPECT_EQ(Crowding(cluster), least);
  }
}

TEST(ZoneFailovers, GoThroughAThirdZone) { EXPECT_EQ(NextZoneFailover(ClusterInZones({"ab", "ab", "bc"})), 5); }

TEST(ZoneFailovers, PassOverReplicasThatCannotTakeOver) {
  bus::Topology cluster = ClusterInZones({"ab", "ab", "ab"});
  cluster.nodes[1].no_failover = true;
  EXPECT_EQ(NextZoneFailover(cluster), 3);
  cluster.quorum.groups = {{"2", 1, 0, 2, {2}, {2}}};
  EXPECT_EQ(NextZoneFailover(cluster), 5);
}

class ZoneSpreadTest : public testing::Test {
 protected:
  static constexpr int64_t kSettleMs = 1000;

  ZoneSpreadTest() { Reset(); }
  // This node is the replica in zone b that is to take over.
  void Reset() {
    cluster_ = ClusterInZones({"ba", "ac", "ca"});
    FailOver(&cluster_, 1);
  }
  // How often it asks for a failover.
  int Pass(int64_t ms) {
    int asked = 0;
    for (const int64_t end = now_ + ms; now_ < end; now_ += 100) {
      cluster_.version = static_cast<uint64_t>(now_);
      asked += spread_.Due(cluster_, 1, kSettleMs, now_);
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
