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
  using enum bus::CopyKind;

  void SetUp() override {
    options_.dir = testing::TempDir() + "/folder-id-XXXXXX";
    ASSERT_NE(mkdtemp(options_.dir.data()), nullptr);
    ASSERT_TRUE(fs_->CreateDir(storage::AppendDir(options_)).ok());
  }
  void TearDown() override { std::filesystem::remove_all(options_.dir); }
  void Settle() {
    while (!id_.Poll()) std::this_thread::yield();
  }
  // The ID that a new process gets.
  uint64_t Start(bus::CopyKind kind, bool restored = false) const {
    FolderId id;
    id.Load(options_, kind, restored);
    return id.get();
  }
  uint64_t Stored() const { return storage::ReadCopyId(fs_, storage::AppendDir(options_)).value_or(0); }

  storage::FileSystem* const fs_ = storage::RealFileSystem();
  storage::DataSetOptions options_;
  FolderId id_;
};

TEST_F(FolderIdTest, KeepsItsValueThroughEveryKind) {
  id_.Load(options_, kDisk, /*restored=*/false);
  const uint64_t first = id_.get();
  ASSERT_NE(first, 0u);
  for (const bus::CopyKind kind : {kMemory, kDisk, kAof, kMemory, kAof, kDisk}) {
    id_.MoveTo(options_, kind);
    Settle();
    EXPECT_EQ(id_.get(), first);
    EXPECT_EQ(id_.kind(), kind);
    EXPECT_EQ(FolderId::StoredKind(options_), kind);
    EXPECT_EQ(id_.may_confirm_unsynced(), kind != kDisk);
    EXPECT_EQ(Stored(), kind == kMemory ? 0 : first);
    EXPECT_EQ(storage::IsMarkedInMemory(options_), kind == kMemory);
  }
}

TEST_F(FolderIdTest, AnUnsyncedCopySurvivesItsProcessButNotItsHost) {
  const uint64_t first = Start(kAof);
  EXPECT_EQ(Start(kAof), first);
  ASSERT_TRUE(fs_->ReplaceFile(options_.dir + "/copy-unsynced", "another boot\n").ok());
  const uint64_t second = Start(kDisk);
  EXPECT_NE(second, first);
  EXPECT_EQ(Start(kAof), second);
  EXPECT_NE(Start(kAof, /*restored=*/true), second);
}

TEST_F(FolderIdTest, OnlyTheProcessThatHoldsTheIdClosesTheMark) {
  id_.Load(options_, kAof, /*restored=*/false);
  id_.OnClosed();
  EXPECT_EQ(fs_->ReadFile(options_.dir + "/copy-unsynced", 100).value_or(""), "closed\n");
  EXPECT_EQ(Start(kAof), id_.get());
  ASSERT_TRUE(fs_->ReplaceFile(options_.dir + "/copy-unsynced", "another boot\n").ok());
  id_.Clear();
  id_.OnClosed();
  EXPECT_TRUE(storage::MayHaveLostUnsynced(options_));
}

TEST_F(FolderIdTest, ACreationTimeThatWasUnknownCountsAsUnchanged) {
  const std::string path = storage::AppendDir(options_) + "/copy-id";
  ASSERT_TRUE(fs_->ReplaceFile(path, "00000000000000ab\n").ok());
  ASSERT_TRUE(fs_->ReplaceFile(path + ".created", "00000000000000ab\n0\n").ok());
  EXPECT_EQ(Start(kDisk), 0xabu);
  EXPECT_EQ(Start(kDisk), 0xabu);
}

TEST_F(FolderIdTest, IsNotInMemoryWhileTheFileCannotBeRemoved) {
  std::filesystem::create_directories(storage::AppendDir(options_) + "/copy-id/obstacle");
  id_.Load(options_, kMemory, /*restored=*/false);
  EXPECT_FALSE(id_.may_confirm_unsynced());
  EXPECT_EQ(id_.get(), 0u);
}

TEST_F(FolderIdTest, ReplacedDataIsANewCopyEvenWhileTheIdIsBeingStored) {
  id_.Load(options_, kMemory, /*restored=*/false);
  const uint64_t first = id_.get();
  id_.MoveTo(options_, kDisk);
  id_.Clear();
  Settle();
  EXPECT_NE(id_.get(), first);
  EXPECT_EQ(id_.kind(), kMemory);
  EXPECT_FALSE(id_.may_confirm_unsynced());
}

}  // namespace
}  // namespace skein::node
