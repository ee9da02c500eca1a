#include "node/replication/recovery/dropped_records.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(DroppedRecords, AreHarmlessOnlyWithinTheIntactHistoryOfTheirFlowsTerm) {
  const bus::IntactHistory intact{.term = 7, .from = {100, 300}};
  const std::vector<storage::Reign> history = {{.epoch = 1}};
  EXPECT_TRUE(NeverAcknowledged({7, 0, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 0, 99}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 1, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 2, 900}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({9, 0, 100}, history, intact));
  EXPECT_FALSE(NeverAcknowledged({0, 0, 100}, history, {.from = {100}}));
  EXPECT_FALSE(NeverAcknowledged({7, 0, 100}, nullptr, nullptr));
}

TEST(DroppedRecords, ARepeatedAnnouncementCoversOnlyRecordsFromBeforeItsElection) {
  const bus::IntactHistory intact{.term = 7, .from = {100}, .epochs = {4}};
  EXPECT_TRUE(NeverAcknowledged({9, 0, 200}, {{.epoch = 4}}, intact));
  EXPECT_FALSE(NeverAcknowledged({9, 0, 200}, {{.epoch = 4}, {.epoch = 5, .first_lsn = 150}}, intact));
}

TEST(DroppedRecords, CountIfAnUnelectedPrimaryWroteThem) {
  const bus::IntactHistory intact{.term = 7, .from = {100}, .epochs = {4}};
  EXPECT_TRUE(NeverAcknowledged({7, 0, 200}, {{.epoch = 1}, {.epoch = 4, .first_lsn = 200}}, intact));
  EXPECT_FALSE(NeverAcknowledged({7, 0, 200}, {{.epoch = 1}, {.epoch = 2, .first_lsn = 200}}, intact));
}

}  // namespace
}  // namespace skein::node
