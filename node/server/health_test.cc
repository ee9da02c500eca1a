#include "node/server/health.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

std::string WhyNotReady(const ReadinessInput& node, const Config& config) {
  return std::string(CheckReadiness(node, config).message());
}

TEST(CheckReadiness, GivesTheMostImportantReason) {
  Config config;
  config.cluster_enabled = false;
  ReadinessInput node;
  EXPECT_EQ(WhyNotReady(node, config), "");
  node.lacks_primary_data = true;
  EXPECT_EQ(WhyNotReady(node, config), "the node does not have the data of its primary yet");
  node.loading = {.loading = true, .total_bytes = 10, .loaded_bytes = 3};
  EXPECT_EQ(WhyNotReady(node, config), "data is being loaded: 3 of 10 bytes");
  node.loading.total_bytes = 0;
  EXPECT_EQ(WhyNotReady(node, config), "data is being loaded: 3 bytes");
  node.stopping = true;
  EXPECT_EQ(WhyNotReady(node, config), "the node is stopping");
}

TEST(CheckReadiness, AClusterNodeNeedsAllSlotsAndTheSharedState) {
  Config config;
  config.cluster_enabled = config.cluster_shared_state = true;
  ReadinessInput node;
  node.lacks_shared_state = true;
  EXPECT_EQ(WhyNotReady(node, config), "the node knows of no owner for 16384 of 16384 slots");
  const auto cluster = std::make_shared<bus::Topology>();
  cluster->nodes.emplace_back().slot_count = cluster->slots_assigned = bus::kSlots;
  node.cluster = cluster;
  EXPECT_EQ(WhyNotReady(node, config), "the node has not received the shared users and settings yet");
  config.cluster_shared_state = false;
  EXPECT_EQ(WhyNotReady(node, config), "");
}

TEST(ReportDiskHealth, AFailedLogIsUnhealthyOnlyIfAReplicaCanTakeOver) {
  DiskStatus disk;
  disk.log_error = "MISCONF";
  for (const bool has_in_sync_replica : {false, true}) {
    bus::DataPlane plane;
    ReportDiskHealth(disk, /*stall_ms=*/100, has_in_sync_replica, &plane);
    EXPECT_TRUE(plane.disk.faults == bus::kLogFails);
    EXPECT_EQ(plane.healthy, !has_in_sync_replica);
  }
}

TEST(ReportDiskHealth, TellsWhetherOnlyTheDiskIsStalled) {
  DiskStatus disk;
  disk.log_wait_ms = 101;
  for (const bool loops_healthy : {false, true}) {
    bus::DataPlane plane;
    plane.healthy = loops_healthy;
    ReportDiskHealth(disk, /*stall_ms=*/100, /*has_in_sync_replica=*/false, &plane);
    EXPECT_FALSE(plane.healthy);
    EXPECT_EQ(plane.disk.only_stall, loops_healthy);
  }
}

}  // namespace
}  // namespace skein::node
