#include "node/replication/recovery/folder_id.h"

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "gtest/gtest.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/layout.h"

namespace skein::node {
namespace {

class FolderIdTest : public testing::Test {
 protected:
  void SetUp() override {
    options_.dir = testing::TempDir() + "/folder-id-XXXXXX";
    ASSERT_NE(mkdtemp(options_.dir.data()), nullptr);
    ASSERT_TRUE(fs_->CreateDir(storage::AppendDir(options_)).ok());
  }
  void TearDown() override { std::filesystem::remove_all(options_.dir); }
  void Settle() {
    while (!id_.Poll()) std::this_thread::yield();
  }
  uint64_t Stored() const { return storage::ReadCopyId(fs_, storage::AppendDir(options_)).value_or(0); }

  storage::FileSystem* const fs_ = storage::RealFileSystem();
  storage::DataSetOptions options_;
  FolderId id_;
};

TEST_F(FolderIdTest, KeepsItsValueAndSurvivesOnlyOnDisk) {
  id_.Load(options_);
  const uint64_t first = id_.get();
  ASSERT_NE(first, 0u);
  id_.MoveToMemory(options_);
  Settle();
  EXPECT_TRUE(id_.only_in_memory());
  EXPECT_EQ(Stored(), 0u);
  EXPECT_TRUE(storage::IsMarkedInMemory(options_));
  id_.MoveToDisk(options_);
  Settle();
  EXPECT_FALSE(id_.in_memory());
  EXPECT_EQ(id_.get(), first);
  EXPECT_EQ(Stored(), first);
  EXPECT_FALSE(storage::IsMarkedInMemory(options_));
}

TEST_F(FolderIdTest, IsNotInMemoryWhileTheFileCannotBeRemoved) {
  std::filesystem::create_directories(storage::AppendDir(options_) + "/copy-id/obstacle");
  id_.CreateInMemory(options_);
  EXPECT_FALSE(id_.only_in_memory());
  EXPECT_EQ(id_.get(), 0u);
}

TEST_F(FolderIdTest, ReplacedDataIsANewCopyEvenWhileTheIdIsBeingStored) {
  id_.CreateInMemory(options_);
  const uint64_t first = id_.get();
  id_.MoveToDisk(options_);
  id_.Clear();
  Settle();
  EXPECT_NE(id_.get(), first);
  EXPECT_TRUE(id_.in_memory());
  EXPECT_FALSE(id_.only_in_memory());
}

}  // namespace
}  // namespace skein::node
