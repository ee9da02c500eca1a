// Several shards are replaced together, or not at all.
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/follow/flows_testing.h"

namespace skein::storage {
namespace {

class SnapshotInstallTest : public testing::TestWithParam<bool> {
 protected:
  static constexpr uint32_t kCount = 2;

  SnapshotInstallTest() {
    FaultFileSystem primary_disk;
    ServedData primary(Primary(&primary_disk, kCount)), own(Primary(&disk_, kCount));
    for (int i = 0; i < 20; ++i) {
      primary.Set(0, Name(i), "new");
      own.Set(0, Name(i + 10), "old");
    }
    for (uint32_t i = 0; i < kCount; ++i) bases_.push_back(*SnapshotBytes(primary, i));
    new_ = primary.Read();
    old_ = own.Read();
    EXPECT_TRUE(own.Close().ok());
  }

  absl::Status Synchronize(ServedData& replica) const {
    std::vector<std::shared_ptr<StagedLoad>> all;
    for (uint32_t i = 0; i < kCount; ++i) {
      const auto staged = Stage(replica, bases_[i], {.shard = i, .in_memory = GetParam()});
      if (!staged.ok()) return staged.status();
      all.push_back(*staged);
    }
    return Install(replica, all);
  }

  Contents Restart(FaultFileSystem* disk) const {
    Contents found = ServedData(Replica(disk, kCount)).Read();
    EXPECT_TRUE(found == old_ || found == new_);
    EXPECT_EQ(disk->Tree().find("temp-"), std::string::npos);
    return found;
  }

  FaultFileSystem disk_;
  std::vector<std::string> bases_;
  Contents old_, new_;
};
INSTANTIATE_TEST_SUITE_P(InMemory, SnapshotInstallTest, testing::Bool());

TEST_P(SnapshotInstallTest, PowerLossLeavesAllOldShardsOrAllNew) {
  ServedData replica(Replica(&disk_, kCount));
  PowerCuts cuts(&disk_);
  ASSERT_TRUE(Synchronize(replica).ok());
  EXPECT_EQ(replica.Read(), new_);
  Contents found;
  for (const std::unique_ptr<FaultFileSystem>& left : cuts.End()) found = Restart(left.get());
  EXPECT_EQ(found, new_);
}

TEST_P(SnapshotInstallTest, AFailedWriteLeavesTheOldDataInService) {
  bool came = true;
  for (int nth = 0; came; ++nth) {
    ASSERT_LT(nth, 200);
    const std::unique_ptr<FaultFileSystem> disk = disk_.AfterKill();
    ServedData replica(Replica(disk.get(), kCount));
    FailAt fail(disk.get(), nth, /*from_there_on=*/false);
    const bool replaced = Synchronize(replica).ok();
    came = fail.End(nth);
    for (uint32_t i = 0; i < kCount; ++i) {
      replica.Run(i, [&](Shard& shard) { EXPECT_TRUE(!shard.loading() && shard.log() != nullptr) << nth; });
    }
    EXPECT_EQ(replica.Read(), replaced ? new_ : old_) << nth;
    EXPECT_TRUE(replica.Rewrite().ok()) << nth;
    EXPECT_EQ(Restart(disk->AfterKill().get()), replaced ? new_ : old_) << nth;
  }
}

TEST_P(SnapshotInstallTest, ACorruptSnapshotOfTheLastShardChangesNothing) {
  bases_.back()[bases_.back().rfind("new")] ^= 1;
  ServedData replica(Replica(&disk_, kCount));
  EXPECT_TRUE(absl::IsDataLoss(Synchronize(replica)));
  EXPECT_EQ(replica.Read(), old_);
  EXPECT_EQ(disk_.Tree().find("temp-"), std::string::npos);
}

}  // namespace
}  // namespace skein::storage
