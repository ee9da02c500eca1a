#include "node/shards/active_defrag.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;

DefragDemand DemandInMiB(const Config& config, uint64_t allocated, uint64_t fragmented) {
  return DefragDemandOf(config, allocated * kMebibyte, fragmented * kMebibyte);
}

TEST(DefragDemandTest, TheCpuShareGrowsBetweenTheThresholds) {
  const Config config;
  EXPECT_EQ(DemandInMiB(config, 1000, 99).cpu_percent, 0u);
  EXPECT_EQ(DemandInMiB(config, 10, 31).cpu_percent, 0u);
  EXPECT_EQ(DemandInMiB(config, 1000, 100).cpu_percent, 1u);
  EXPECT_EQ(DemandInMiB(config, 1000, 550).cpu_percent, 13u);
  EXPECT_EQ(DemandInMiB(config, 1000, 5000).cpu_percent, 25u);
  EXPECT_FALSE(DemandInMiB(config, 1000, 5000).paces_writes);
}

TEST(DefragDemandTest, WritesArePacedOnlyWhenFragmentationExceedsMaxmemory) {
  Config config;
  config.maxmemory = 1000 * kMebibyte;
  EXPECT_TRUE(DemandInMiB(config, 1000, 50).paces_writes);
  EXPECT_FALSE(DemandInMiB(config, 500, 400).paces_writes);
  EXPECT_FALSE(DemandInMiB(config, 2000, 20).paces_writes);
  config.activedefrag = false;
  EXPECT_FALSE(DemandInMiB(config, 1000, 500).paces_writes);
  EXPECT_EQ(DemandInMiB(config, 1000, 500).cpu_percent, 0u);
}

TEST(DefragDemandTest, LimitsInTheWrongOrderStillGiveAShare) {
  Config config;
  config.active_defrag_cycle_min = 50;
  config.active_defrag_threshold_upper = config.active_defrag_threshold_lower;
  EXPECT_EQ(DemandInMiB(config, 1000, 100).cpu_percent, 50u);
}

}  // namespace
}  // namespace skein::node
