#include "storage/save/lost_keys_file.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <string>
#include <vector>

#include "storage/base/fault_file.h"

namespace skein::storage {
namespace {

class LostKeysFileTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(fs_.CreateDir("/data").ok());
    ASSERT_TRUE(fs_.SyncDir("/").ok());
  }
  absl::Status Write() {
    LostKeysFile file(&fs_, "/data", "1");
    const absl::Status opened = file.Open(/*timed_fields=*/false);
    return opened.ok() ? file.Finish() : opened;
  }

  FaultFileSystem fs_;
};

TEST_F(LostKeysFileTest, AFinishedFileSurvivesAPowerLoss) {
  ASSERT_TRUE(Write().ok());
  const std::string path = "/data/lost-keys-1.rdb";
  ASSERT_TRUE(fs_.Bytes(path).starts_with("REDIS"));
  for (uint64_t seed = 0; seed < 20; ++seed) EXPECT_EQ(fs_.AfterPowerLoss(seed)->Bytes(path), fs_.Bytes(path));
}

TEST_F(LostKeysFileTest, AFailedStepLeavesNoFile) {
  using Op = FaultFileSystem::Op;
  for (const Op failing : {Op::kOpen, Op::kWrite, Op::kSync, Op::kRename, Op::kSyncDir}) {
    fs_.SetHook([failing](Op op, const std::string&) { return op == failing ? EIO : 0; });
    EXPECT_FALSE(Write().ok()) << static_cast<int>(failing);
    EXPECT_EQ(*fs_.List("/data"), std::vector<std::string>()) << static_cast<int>(failing);
  }
}

}  // namespace
}  // namespace skein::storage
