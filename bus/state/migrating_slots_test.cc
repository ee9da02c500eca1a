#include "bus/state/migrating_slots.h"

#include <string>

#include "bus/state/limits.h"
#include "gtest/gtest.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

proto::NodeRecord RecordMigratingAllSlots(int targets) {
  std::map<uint16_t, NodeId> migrating;
  for (uint32_t slot = 0; slot < kSlots; ++slot) {
    migrating[static_cast<uint16_t>(slot)] = *NodeId::FromBytes(std::string(20, static_cast<char>(1 + slot % targets)));
  }
  proto::NodeRecord record;
  WriteMigrations(migrating, migrating, &record);
  return record;
}

TEST(MigratingSlotsInRecord, AreIgnoredAfterAnEarlierReleaseHasChangedIt) {
  proto::NodeRecord record = RecordMigratingAllSlots(2);
  std::vector<MigratingSlots> current, imports, stale;
  ASSERT_TRUE(ReadMigrations(record, &current, &imports));
  EXPECT_EQ(ToSlotMoves(imports).size(), kSlots);
  EXPECT_EQ(ToSlotMoves(current).size(), kSlots);
  record.set_version(record.version() + 1);
  ASSERT_TRUE(ReadMigrations(record, &stale, &stale));
  record.set_migrating_version(record.version());  // as 0.3.0 does
  ASSERT_TRUE(ReadMigrations(record, &current, &stale));
  EXPECT_TRUE(stale.empty());
}

TEST(MigratingSlotsInRecord, AreLimitedAndDisjoint) {
  proto::NodeRecord record = RecordMigratingAllSlots(30);
  EXPECT_LT(record.ByteSizeLong(), kMaxRecordBytes);
  *record.mutable_migrating(1) = record.migrating(0);
  std::vector<MigratingSlots> migrating, importing;
  EXPECT_FALSE(ReadMigrations(record, &migrating, &importing));
}

}  // namespace
}  // namespace skein::bus
