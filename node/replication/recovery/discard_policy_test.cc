#include "node/replication/recovery/discard_policy.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(DiscardPolicy, TheLastCopyOfServedKeysIsNotReplaced) {
  EXPECT_FALSE(JudgeFullSync({Replacement::kLastCopy, true, true}).allowed());
  EXPECT_TRUE(JudgeFullSync({.relation = Replacement::kLastCopy, .has_keys = true}).allowed());
  EXPECT_TRUE(JudgeFullSync({.relation = Replacement::kLastCopy, .shard_has_slots = true}).allowed());
  EXPECT_FALSE(JudgeReset(/*holds_last_copy=*/true).allowed());
  EXPECT_TRUE(JudgeReset(/*holds_last_copy=*/false).allowed());
}

TEST(DiscardPolicy, FilesAreKeptIfTheirDataMayExistNowhereElse) {
  EXPECT_TRUE(JudgeFullSync({Replacement::kUnrelated, true, true}).keep_files);
  EXPECT_TRUE(JudgeFullSync({Replacement::kLastCopy, true, false}).keep_files);
  EXPECT_FALSE(JudgeFullSync({Replacement::kUnrelated, false, true}).keep_files);
  EXPECT_FALSE(JudgeFullSync({Replacement::kSameData, true, true}).keep_files);
  EXPECT_FALSE(JudgeFullSync({Replacement::kOtherShard, true, true}).keep_files);
  EXPECT_TRUE(JudgeTruncation({.common = 1, .end = 2, .unsaved_records = true}).keep_files);
}

TEST(DiscardPolicy, OnlyAReplicaTruncatesItsLog) {
  EXPECT_TRUE(JudgeTruncation({.common = 1, .end = 2}).allowed());
  EXPECT_FALSE(JudgeTruncation({.common = 2, .end = 2}).allowed());
  EXPECT_FALSE(JudgeTruncation({.common = 1, .end = 2, .catching_up = true}).allowed());
}

TEST(DiscardPolicy, KeysAreDroppedFirstOnlyOnRequest) {
  for (const bool lacks : {false, true}) {
    const auto choose = [lacks](const char* value) {
      return ChooseStaging({.diskless_load = value, .has_keys = true, .lacks_shard_data = lacks});
    };
    EXPECT_EQ(choose("disabled"), Staging::kFile);
    EXPECT_EQ(choose("on-empty-db"), Staging::kFile);
    EXPECT_EQ(choose("swapdb"), Staging::kMemory);
    EXPECT_EQ(choose("flushdb"), Staging::kFlushFirst);
    EXPECT_EQ(choose("flush-before-load"), Staging::kFlushFirst);
  }
}

TEST(DiscardPolicy, MemoryStandsInForTheDiskUnlessConfigured) {
  StagingFacts facts{.diskless_load = "", .has_keys = true, .may_be_last_copy = false};
  EXPECT_EQ(ChooseStaging(facts), Staging::kFile);
  for (const auto& [shortage, staging] :
       {std::pair(Shortage::kDisk, Staging::kMemory), std::pair(Shortage::kMemory, Staging::kVerifyOnly),
        std::pair(Shortage::kVerified, Staging::kFlushFirst)}) {
    facts.shortage = shortage;
    EXPECT_EQ(ChooseStaging(facts), staging);
    StagingFacts configured = facts, logged = facts, last_copy = facts;
    configured.diskless_load = "disabled";
    logged.appendonly = last_copy.may_be_last_copy = true;
    EXPECT_EQ(ChooseStaging(configured), Staging::kFile);
    EXPECT_EQ(ChooseStaging(logged), Staging::kFile);
    EXPECT_EQ(ChooseStaging(last_copy), shortage == Shortage::kDisk ? Staging::kMemory : Staging::kFile);
  }
}

TEST(DiscardPolicy, ANodeWithNothingToKeepNeedsNoFile) {
  EXPECT_EQ(ChooseStaging({.diskless_load = "disabled"}), Staging::kMemory);
  EXPECT_EQ(ChooseStaging({.diskless_load = "disabled", .lacks_shard_data = true}), Staging::kFlushFirst);
  EXPECT_EQ(ChooseStaging({.diskless_load = "disabled", .has_keys = true, .whole = false}), Staging::kFlushFirst);
}

TEST(DiscardPolicy, ATakeoverNeedsACompleteCopy) {
  EXPECT_TRUE(JudgeTakeover({}).allowed());
  EXPECT_FALSE(JudgeTakeover({.whole = false}).allowed());
  EXPECT_FALSE(JudgeTakeover({.installing = true}).allowed());
  EXPECT_FALSE(JudgeTakeover({.awaits_its_data = true}).allowed());
}

TEST(DiscardPolicy, ASlotIsReleasedOnlyToARunningPrimaryOfAnotherShard) {
  EXPECT_TRUE(JudgeSlotRelease({}).allowed());
  EXPECT_FALSE(JudgeSlotRelease({.owner_in_same_shard = true}).allowed());
  EXPECT_FALSE(JudgeSlotRelease({.owner_down = true}).allowed());
  EXPECT_FALSE(JudgeSlotRelease({.migrating = true}).allowed());
}

}  // namespace
}  // namespace skein::node
