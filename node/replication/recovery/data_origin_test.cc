#include "node/replication/recovery/data_origin.h"

#include <gtest/gtest.h>

#include "node/replication/recovery/origin_file.h"
#include "storage/log/position.h"

namespace skein::node {
namespace {

Upstream PrimaryOf(const std::string& id, const std::string& shard_id) { return {"host", 1, false, id, shard_id}; }

DataOrigin SampleOrigin(uint64_t first_epoch = 0) {
  return {"shard", "primary", "run", {storage::NewReign(first_epoch, 0), storage::NewReign(7, 800)}, 5000};
}

TEST(DataOrigin, IdentityDecidesMostCases) {
  const DataOrigin origin = SampleOrigin();
  EXPECT_EQ(JudgeByIdentity({}, PrimaryOf("primary", "shard"), "run"), Replacement::kUnrelated);
  EXPECT_EQ(JudgeByIdentity(origin, PrimaryOf("primary", "other"), "run"), Replacement::kOtherShard);
  EXPECT_EQ(JudgeByIdentity(origin, PrimaryOf("primary", "shard"), "run"), Replacement::kSameData);
  EXPECT_EQ(JudgeByIdentity(origin, PrimaryOf("primary", "shard"), "restarted"), std::nullopt);
  DataOrigin standalone{"", "elsewhere:1", "run", origin.history};
  EXPECT_EQ(JudgeByIdentity(standalone, PrimaryOf("", ""), "restarted"), std::nullopt);
  standalone.waived = true;
  EXPECT_EQ(JudgeByIdentity(standalone, PrimaryOf("", ""), "restarted"), Replacement::kUnrelated);
}

TEST(DataOrigin, ARestartedPrimaryMustShareAReign) {
  const DataOrigin origin = SampleOrigin();
  const Upstream primary = PrimaryOf("primary", "shard");
  EXPECT_EQ(JudgeByHistory(origin, primary, {origin.history[1], storage::NewReign(8, 900)}), Replacement::kSameData);
  EXPECT_EQ(JudgeByHistory(origin, primary, {storage::NewReign(0, 0)}), Replacement::kLastCopy);
  EXPECT_EQ(JudgeByHistory(origin, primary, {}), Replacement::kLastCopy);
}

TEST(DataOrigin, BetweenUnrelatedMembersTheOlderHistoryWins) {
  const DataOrigin original = SampleOrigin(0), emptied = SampleOrigin(8);
  const Upstream successor = PrimaryOf("successor", "shard");
  EXPECT_EQ(JudgeByHistory(original, successor, emptied.history), Replacement::kLastCopy);
  EXPECT_EQ(JudgeByHistory(emptied, successor, original.history), Replacement::kUnrelated);
  EXPECT_EQ(JudgeByHistory(original, successor, SampleOrigin(0).history), Replacement::kUnrelated);
}

TEST(VersionOf, OnlyTheWritesOfALaterPrimaryHavePrecedence) {
  using bus::copies::Relation;
  const storage::Reign first = storage::NewReign(1, 0), later = storage::NewReign(7, 500);
  const bus::copies::LogVersion own = VersionOf({first}, 800);
  EXPECT_EQ(Compare(VersionOf({first}, 900), own), Relation::kExtends);
  EXPECT_EQ(Compare(VersionOf({first, later}, 700), own), Relation::kSupersedes);
  EXPECT_EQ(Compare(VersionOf({first, later}, 500 + EncodeReignRecord(later, 0).size()), own), Relation::kDiverges);
  EXPECT_EQ(Compare(VersionOf({first, storage::NewRestoredReign(7, 500)}, 700), own), Relation::kDiverges);
}

TEST(OriginFile, PreservesTheAgeAcrossAReboot) {
  const DataOrigin origin = SampleOrigin();
  const std::vector<DataOrigin> read = DecodeOrigins(EncodeOrigins({origin, {}}, 1000), {origin.history, {}}, 9000);
  ASSERT_EQ(read.size(), 2u);
  EXPECT_EQ(read[0].shard_id, "shard");
  EXPECT_EQ(read[0].primary_id, "primary");
  EXPECT_EQ(read[0].run_id, "run");
  EXPECT_EQ(read[0].current_ms, -3000);
  EXPECT_FALSE(read[1].known());
}

TEST(OriginFile, IsIgnoredIfItIsTruncatedOrDescribesOtherLogs) {
  const DataOrigin origin = SampleOrigin();
  const std::string text = EncodeOrigins({origin}, 0);
  EXPECT_FALSE(DecodeOrigins(text, {SampleOrigin().history}, 0)[0].known());
  EXPECT_FALSE(DecodeOrigins(text, {origin.history, origin.history}, 0)[0].known());
  for (size_t size = 0; size < text.size(); ++size) {
    EXPECT_FALSE(DecodeOrigins(text.substr(0, size), {origin.history}, 0)[0].known()) << size;
  }
}

TEST(DataOrigin, AStandalonePrimaryHasLostRecordsUnlessItWasPromoted) {
  const storage::Reign first = storage::NewReign(0, 0);
  const storage::LogPosition replica{1000, {first}};
  EXPECT_FALSE(HasLostRecords({2000, {first, storage::NewReign(0, 1000)}}, replica));
  EXPECT_FALSE(HasLostRecords({2000, {first, storage::NewReign(1, 900)}}, replica));
  EXPECT_TRUE(HasLostRecords({2000, {first, storage::NewReign(0, 900)}}, replica));
  EXPECT_TRUE(HasLostRecords({2000, {first, storage::NewRestoredReign(1, 900)}}, replica));
  EXPECT_TRUE(HasLostRecords({2000, {storage::NewReign(0, 0)}}, replica));
  EXPECT_TRUE(HasLostRecords({}, replica));
  const storage::LogPosition restarted{1000, {first, storage::NewRestoredReign(1, 500)}};
  EXPECT_FALSE(HasLostRecords({2000, {first, storage::NewReign(1, 900)}}, restarted));
  EXPECT_TRUE(HasLostRecords({2000, {first}}, restarted));
}

TEST(DataOrigin, RecordsWithoutDataAreNoLoss) {
  const storage::Reign first = storage::NewReign(0, 0), idle = storage::NewRestoredReign(1, 1000);
  const storage::LogPosition primary{2000, {first, storage::NewRestoredReign(1, 1000)}};
  const storage::Lsn time = storage::kRecordHeaderSize, reign = storage::EncodeReignRecord(idle, 0).size();
  EXPECT_FALSE(HasLostRecords(primary, PositionOfData({1000 + time, {first}})));
  EXPECT_TRUE(HasLostRecords(primary, PositionOfData({1000 + time + 1, {first}})));
  EXPECT_FALSE(HasLostRecords(primary, PositionOfData({1000 + reign + time, {first, idle}})));
  EXPECT_TRUE(HasLostRecords(primary, PositionOfData({1000 + reign + time + 1, {first, idle}})));
}

}  // namespace
}  // namespace skein::node
