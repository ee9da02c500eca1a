#include "node/net/descriptor_budget.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

uint64_t DescriptorsFor(const Config& config, ClusterSize cluster) {
  const DescriptorNeeds needs = DescriptorNeeds::Of(config, cluster);
  return needs.files + needs.links + config.maxclients;
}

TEST(DescriptorNeeds, MatchTheExampleInTheManual) {
  Config config;
  config.cluster_enabled = true;
  config.client_loops = config.storage_shards = 8;
  config.http_port = 8080;
  config.proxy_port = 6380;
  EXPECT_NEAR(DescriptorsFor(config, {.members = 100, .primaries = 50, .replicas = 1}), 12'400, 50);
  EXPECT_NEAR(DescriptorsFor(config, {.members = 2000, .primaries = 1000, .replicas = 1}), 44'700, 50);
}

TEST(DescriptorNeeds, ClientsGetTheRestButNeverNothing) {
  const DescriptorNeeds needs{.files = 100, .links = 400};
  EXPECT_EQ(needs.ClientsWithin(1500), 1000U);
  EXPECT_EQ(needs.ClientsWithin(501), 32U);
  EXPECT_EQ(needs.ClientsWithin(10), 32U);
}

}  // namespace
}  // namespace skein::node
