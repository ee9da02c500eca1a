#include "ops/admin/rebalance_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>

namespace skein::admin {
namespace {

Owners Thirds() {
  Owners owners(kSlots);
  for (size_t slot = 0; slot < owners.size(); ++slot) owners[slot] = slot * 3 / kSlots;
  return owners;
}

TEST(RebalancePlan, LevelsSkewedWeightsAndLeavesNothingToDo) {
  std::mt19937 random(1);
  Weights weights(kSlots);
  for (double& weight : weights) weight = std::pow((random() + 1.0) / 4294967296.0, -1 / 1.3);  // Pareto
  for (const std::vector<bool>& keeps :
       {std::vector<bool>(6, true), {true, true, false}, {false, false, true, true, true}}) {
    const Owners after = PlanOwners(Thirds(), weights, keeps, 0.02);
    const std::vector<double> loads = LoadsOf(after, weights, keeps.size());
    for (size_t i = 0; i < keeps.size(); ++i) {
      EXPECT_TRUE(keeps[i] ? std::ranges::max(loads) < 1.03 * loads[i] : loads[i] == 0) << i;
    }
    EXPECT_TRUE(PlanOwners(after, weights, keeps, 0.02) == after);
  }
}

TEST(RebalancePlan, MovesFewRangesOfAnEmptyCluster) {
  const Owners after = PlanOwners(Thirds(), Weights(kSlots), std::vector<bool>(4, true), 0.02);
  Slots moved;
  for (const SlotBatch& batch : BatchesOf(Thirds(), after, 1000)) {
    EXPECT_EQ(batch.target, 3U);
    EXPECT_LE(batch.slots.count(), 1000U);
    moved ^= batch.slots;
  }
  EXPECT_EQ(moved.count(), 4096U);
  EXPECT_EQ(RangesOf(moved).size(), 3U);
}

TEST(RebalancePlan, SeparatesTwoHotSlots) {
  Weights weights(kSlots);
  weights[0] = weights[1] = 1000;
  const Owners after = PlanOwners(Thirds(), weights, std::vector<bool>(3, true), 0.02);
  EXPECT_NE(after[0], after[1]);
}

}  // namespace
}  // namespace skein::admin
