#include "node/shards/small_write_budget.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(SmallWriteBudgetTest, AnIdleTimeSavesOnlyALimitedAmount) {
  SmallWriteBudget budget;
  EXPECT_TRUE(budget.Available(1'000'000));
  budget.Charge(SmallWriteBudget::kMostSaved - 1);
  EXPECT_TRUE(budget.Available(1'000'000));
  budget.Charge(1);
  EXPECT_FALSE(budget.Available(1'000'000));
  EXPECT_TRUE(budget.Available(1'000'001));
}

TEST(SmallWriteBudgetTest, ALargeChargeIsRepaidInFull) {
  SmallWriteBudget budget;
  EXPECT_TRUE(budget.Available(0));
  budget.Charge(SmallWriteBudget::kMostSaved + 5000 * SmallWriteBudget::kBytesPerMs);
  EXPECT_FALSE(budget.Available(5000));
  EXPECT_TRUE(budget.Available(5001));
}

}  // namespace
}  // namespace skein::node
