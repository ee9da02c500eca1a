// Whatever of the first messages between a few new nodes comes last, they become one cluster, and two clusters stay
// two.
#include "tests/sim/orders.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"

namespace skein::sim {
namespace {

void Hold(Orders orders) {
  uint64_t runs = 0;
  for (int clusters = 0; clusters <= 2; ++clusters) {
    orders.clusters = clusters;
    EXPECT_EQ(Explore(orders, &runs), "");
  }
  EXPECT_GT(runs, 20u);
}

TEST(Orders, OfTwoNodes) { Hold({.nodes = 2, .late = kSanitized ? 1 : 2}); }
TEST(Orders, OfThreeNodes) { Hold({.nodes = 3, .late = kSanitized ? 1 : 2}); }
TEST(Orders, OfFourNodes) { Hold({.nodes = 4, .late = 1}); }

}  // namespace
}  // namespace skein::sim
