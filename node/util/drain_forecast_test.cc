#include "node/util/drain_forecast.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(DrainForecast, AddsTheRoomOfAllTargets) {
  const GroupMemory targets[] = {{.used = 450, .maxmemory = 1000}, {.used = 850, .maxmemory = 1000}};
  EXPECT_TRUE(ForecastDrain(600, targets, /*with_margin=*/false).fits);
  const DrainForecast refused = ForecastDrain(601, targets, /*with_margin=*/false);
  EXPECT_FALSE(refused.fits);
  EXPECT_EQ(refused.fullest, 1u);
  EXPECT_EQ(ForecastDrain(600, targets, /*with_margin=*/true).room, 580u);
}

TEST(DrainForecast, ATargetThatMayEvictTakesEverything) {
  const GroupMemory targets[] = {{.used = 900, .maxmemory = 1000, .evicts = true, .allows_eviction = true},
                                 {.used = 800, .maxmemory = 1000}};
  const DrainForecast forecast = ForecastDrain(5000, targets, /*with_margin=*/true);
  EXPECT_TRUE(forecast.fits);
  EXPECT_EQ(forecast.evicted, 4700u);
}

}  // namespace
}  // namespace skein::node
