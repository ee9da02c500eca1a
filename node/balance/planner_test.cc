#include "node/balance/planner.h"

#include <gtest/gtest.h>

#include <random>

#include "node/balance/cluster_testing.h"

namespace skein::node {
namespace {

using enum bus::GroupStage;
using Counts = std::vector<uint32_t>;

Counts After(const bus::Topology& cluster) {
  Counts counts;
  for (const bus::TopologyNode& node : cluster.nodes) counts.push_back(node.slot_count);
  for (const PlannedMove& move : PlanMoves(cluster)) {
    counts[move.from] -= move.slots;
    counts[move.to] += move.slots;
  }
  return counts;
}

TEST(Planner, NothingMovesWithoutAMark) {
  EXPECT_TRUE(PlanMoves(ClusterOf({{16000}, {384, kSettled}, {0}, {0, kSettled}, {0, kDraining}})).empty());
}

TEST(Planner, JoiningGroupsGetEqualShares) {
  EXPECT_EQ(After(ClusterOf({{5461}, {5461}, {5462}, {0, kFilling}, {0, kFilling}, {0, kForming}})),
            (Counts{2731, 2731, 2731, 2731, 2730, 2730}));
}

TEST(Planner, AGroupThatAnOperatorHasMadeSmallStaysSo) {
  EXPECT_EQ(After(ClusterOf({{16000}, {384}, {0, kFilling}})), (Counts{8000, 384, 8000}));
}

TEST(Planner, DrainedSlotsGoToTheSmallest) {
  EXPECT_EQ(After(ClusterOf({{3000, kDraining}, {10384}, {1000}, {2000}, {0}})), (Counts{0, 10384, 3000, 3000, 0}));
}

TEST(Planner, AnEmptyPrimaryIsTheLastResort) {
  bus::Topology cluster = ClusterOf({{16384, kDraining}, {0}});
  EXPECT_EQ(After(cluster), (Counts{0, 16384}));
  cluster.nodes[1].leaving = true;
  EXPECT_TRUE(PlanMoves(cluster).empty());
}

TEST(Planner, NoShareIsKeptForAnEmptyPrimaryThatHasFailed) {
  bus::Topology cluster = ClusterOf({{16384}, {0, kFilling}, {0, kFilling}});
  cluster.nodes[1].fail = true;
  EXPECT_EQ(After(cluster), (Counts{8192, 0, 8192}));
}

TEST(Planner, EveryNodeGetsTheSamePlan) {
  bus::Topology cluster = ClusterOf({{5}, {5}, {3, kDraining}});
  EXPECT_EQ(After(cluster), (Counts{7, 6, 0}));
  std::swap(cluster.nodes[0], cluster.nodes[1]);
  EXPECT_EQ(After(cluster), (Counts{6, 7, 0}));
}

TEST(Planner, TheNextPlanIsTheRestOfTheLast) {
  for (uint32_t seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const auto below = [&](size_t n) { return static_cast<uint32_t>(random() % n); };
    const bus::GroupStage stage = seed % 2 == 0 ? kFilling : kDraining;
    std::vector<TestGroup> groups = {{1000}, {1, stage}};
    for (uint32_t n = below(12); n > 0; --n) groups.push_back({below(1000), below(2) == 0 ? stage : kSettled});
    bus::Topology cluster = ClusterOf(groups);
    std::vector<PlannedMove> plan = PlanMoves(cluster);
    ASSERT_FALSE(plan.empty());
    while (!plan.empty()) {
      PlannedMove& move = plan[below(plan.size())];
      const uint32_t part = 1 + below(move.slots);
      cluster.nodes[move.from].slot_count -= part;
      cluster.nodes[move.to].slot_count += part;
      move.slots -= part;
      std::erase_if(plan, [](const PlannedMove& m) { return m.slots == 0; });
      ASSERT_EQ(PlanMoves(cluster), plan) << "seed " << seed;
    }
  }
}

TEST(Planner, LastSlotsSpanRanges) {
  const std::vector<bus::SlotRange> last = LastSlots({{0, 1}, {5, 9}, {16382, 16383}}, 4);
  ASSERT_EQ(last.size(), 2u);
  EXPECT_EQ((Counts{last[0].first, last[0].last, last[1].first, last[1].last}), (Counts{8, 9, 16382, 16383}));
  EXPECT_EQ(LastSlots({{0, 1}}, 4).front().first, 0);
}

}  // namespace
}  // namespace skein::node
