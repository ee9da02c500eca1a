// A shard replaced by a plain RDB file: all of it, or nothing.
#include "storage/follow/staged_load.h"

#include <future>
#include <memory>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "storage/follow/flows_testing.h"
#include "storage/rdb/encoder.h"

namespace skein::storage {
namespace {

std::string PlainRdb(uint32_t db = 3) {
  std::string bytes;
  RdbEncoder encoder({}, &bytes);
  encoder.Begin();
  encoder.Add({.db = 0, .key = "a", .string = "new"});
  encoder.Add({.db = db, .key = "b", .string = "new"});
  encoder.End();
  return bytes;
}

Contents OldKeys() { return {{"0/a", "old"}, {"1/c", "old"}}; }
Contents NewKeys() { return {{"0/a", "new"}, {"3/b", "new"}}; }

void WriteOldKeys(FileSystem* disk) {
  ServedData data(Primary(disk));
  data.Set(0, "a", "old");
  data.Set(1, "c", "old");
  ASSERT_TRUE(data.Close().ok());
}

// `meanwhile` runs after the bytes have been fed.
absl::Status ReloadStaged(
    ServedData& data, const std::string& bytes, const std::function<void()>& meanwhile = [] {}) {
  const absl::StatusOr<std::shared_ptr<StagedLoad>> staged = Stage(data, bytes, {.plain = true, .in_memory = true});
  meanwhile();
  return staged.ok() ? Install(data, {*staged}) : staged.status();
}

TEST(StagedLoad, ABadFileLeavesTheDataAndTheLog) {
  FaultFileSystem disk;
  WriteOldKeys(&disk);
  ServedData data(Replica(&disk));
  const Place before = PlaceOf(data);
  const std::string good = PlainRdb();
  std::string flipped = good;
  flipped[good.find("new")] ^= 1;
  for (const std::string& bytes : {good.substr(0, good.size() - 1), good + "x", flipped, PlainRdb(16)}) {
    EXPECT_FALSE(ReloadStaged(data, bytes).ok());
    EXPECT_EQ(data.Read(), OldKeys());
    EXPECT_EQ(PlaceOf(data), before);
  }
  ASSERT_TRUE(ReloadStaged(data, good, [&] { EXPECT_EQ(data.Read(), OldKeys()); }).ok());
  EXPECT_EQ(data.Read(), NewKeys());
  const Place after = PlaceOf(data);
  EXPECT_FALSE(CommonPoint(before.history, before.end, after.history, after.end).has_value());
}

TEST(StagedLoad, TheShardCountsTheMemoryOfItsNewKeys) {
  FaultFileSystem disk, other_disk;
  ServedData data(Replica(&disk)), written(Primary(&other_disk));
  ASSERT_TRUE(ReloadStaged(data, PlainRdb()).ok());
  written.Set(0, "a", "new");
  written.Set(3, "b", "new");
  uint64_t expected = 0;
  written.Run(0, [&](Shard& shard) { expected = shard.entry_bytes(); });
  data.Run(0, [&](Shard& shard) { EXPECT_EQ(shard.entry_bytes(), expected); });
}

TEST(StagedLoad, SucceedsIfTheLogIsSwitchedOffMeanwhile) {
  FaultFileSystem disk;
  WriteOldKeys(&disk);
  ServedData data(Replica(&disk));
  const absl::Status status = ReloadStaged(data, PlainRdb(), [&] {
    std::promise<absl::Status> off;
    data.data().TurnOff([&](const absl::Status& result) { off.set_value(result); });
    EXPECT_TRUE(off.get_future().get().ok());
  });
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_EQ(data.Read(), NewKeys());
}

TEST(StagedLoad, L12_PowerLossAtAnyStepLeavesTheOldDataOrTheNew) {
  FaultFileSystem disk;
  WriteOldKeys(&disk);
  ServedData data(Replica(&disk));
  PowerCuts cuts(&disk);
  ASSERT_TRUE(ReloadStaged(data, PlainRdb()).ok());
  Contents found;
  for (const std::unique_ptr<FaultFileSystem>& left : cuts.End()) {
    found = ServedData(Replica(left.get())).Read();
    EXPECT_TRUE(found == OldKeys() || found == NewKeys());
  }
  EXPECT_EQ(found, NewKeys());
}

}  // namespace
}  // namespace skein::storage
