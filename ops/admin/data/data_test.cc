#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ops/admin/data/key_reader.h"
#include "ops/admin/data/same_value.h"
#include "ops/admin/data/snapshot.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"

namespace skein::admin {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

Slots SlotsFrom(int first, int last) {
  Slots slots;
  for (int slot = first; slot <= last; ++slot) slots.set(static_cast<size_t>(slot));
  return slots;
}

BackupManifest TwoFiles() {
  return {"2026-01-01T00:00:00Z",
          {{"part-1.rdb", 10, 1, "aa", SlotsFrom(0, 99) | SlotsFrom(200, 200)},
           {"part-2.rdb", 20, 2, "bb", SlotsFrom(100, 199) | SlotsFrom(201, kSlots - 1)}}};
}

std::string RefusalOf(const BackupManifest& manifest) {
  return Message(BackupManifest::Parse(manifest.Text()).status());
}

TEST(BackupManifest, IsReadAsWritten) {
  const auto parsed = BackupManifest::Parse(TwoFiles().Text());
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->Text(), TwoFiles().Text());
}

TEST(BackupManifest, KeepsAnyBytesOfTheSharedState) {
  BackupManifest manifest = TwoFiles();
  manifest.shared_state = {{"setting/save", ""}, {"user/\xff\\", "on ~a\nb  +@all "}};
  const auto parsed = BackupManifest::Parse(manifest.Text());
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->shared_state, manifest.shared_state);
}

TEST(BackupManifest, OnlyWholeDatabasesNeedVersion3) {
  BackupManifest manifest = TwoFiles();
  manifest.shared_state = {{"setting/save", ""}};
  EXPECT_TRUE(manifest.Text().starts_with("skein-backup 2\n"));
  manifest.whole = {0, 12};
  EXPECT_TRUE(manifest.Text().starts_with("skein-backup 3\n"));
  const auto parsed = BackupManifest::Parse(manifest.Text());
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->whole, manifest.whole);
  EXPECT_EQ(parsed->shared_state, manifest.shared_state);
  manifest.whole = {storage::WholeId(1)};
  EXPECT_THAT(RefusalOf(manifest), HasSubstr("line 3 is malformed"));
}

TEST(BackupManifest, EveryTruncationAndAlterationIsRefused) {
  const std::string text = TwoFiles().Text();
  for (size_t at = 0; at < text.size(); ++at) {
    std::string altered = text;
    altered[at] ^= 1;
    EXPECT_TRUE(absl::IsDataLoss(BackupManifest::Parse(altered).status())) << at;
    EXPECT_TRUE(absl::IsDataLoss(BackupManifest::Parse(text.substr(0, at)).status())) << at;
  }
}

TEST(BackupManifest, NeedsEverySlotOnceAndPlainNames) {
  BackupManifest manifest = TwoFiles();
  manifest.files[0].slots.reset(7);
  EXPECT_THAT(RefusalOf(manifest), HasSubstr("slots 7 are missing"));
  manifest.files[0].slots = SlotsFrom(0, 200);
  EXPECT_THAT(RefusalOf(manifest), HasSubstr("slots 100-199 are listed twice"));
  manifest = TwoFiles();
  manifest.files[0].name = "sub/../../dump.rdb";
  EXPECT_THAT(RefusalOf(manifest), HasSubstr("line 3 is malformed"));
}

TEST(Claim, HasOnlyTheNodesOwnSlots) {
  const std::string other(40, 'a');
  const auto claim =
      Claim::Parse(other + " 127.0.0.1:1@2 master - 0 0 3 connected 10-16383\n" + std::string(40, 'b') +
                       " 127.0.0.1:3@4 myself,master - 0 0 7 connected 0-9 [9->-" + other + "] [12-<-" + other + "]\n",
                   {"127.0.0.1", 3});
  ASSERT_TRUE(claim.ok()) << claim.status();
  EXPECT_EQ(RangesText(claim->whole()), "0-8");
  EXPECT_EQ(RangesText(claim->open), "9 12");
  EXPECT_EQ(claim->epoch, 7);
}

TEST(SlotWatch, DropsSlotsThatLeaveEvenIfTheyReturn) {
  const Clock::time_point start;
  SlotWatch watch(SlotsFrom(0, 20), {SlotsFrom(0, 9), {}, 1}, start);
  watch.Observe({SlotsFrom(1, 9), SlotsFrom(9, 9), 1}, start + milliseconds(20));
  watch.Observe({SlotsFrom(0, 15), {}, 2}, start + milliseconds(40));
  EXPECT_EQ(RangesText(watch.held()), "1-8");
}

TEST(SlotWatch, DropsAllIfASlotMayHaveLeftAndReturnedUnobserved) {
  const Clock::time_point start;
  SlotWatch unexplained(~Slots(), {SlotsFrom(0, 9), {}, 1}, start);
  unexplained.Observe({SlotsFrom(0, 9), {}, 3}, start + milliseconds(20));
  EXPECT_TRUE(unexplained.held().none());
  SlotWatch stalled(~Slots(), {SlotsFrom(0, 9), {}, 1}, start);
  stalled.Observe({SlotsFrom(0, 10), {}, 3}, start + milliseconds(5000));
  EXPECT_TRUE(stalled.held().none());
}

KeyValue StringValue(const std::string& text, storage::UnixMillis expire_at, bool compress = false) {
  storage::RdbItem item;
  item.string = text;
  return {SpooledBytes(storage::EncodeDumpPayload(item, {.compress = compress})), expire_at};
}

// A payload of these strings, each followed by `suffix`.
KeyValue Collection(uint8_t type, uint64_t count, const std::vector<std::string>& strings,
                    std::string_view suffix = "") {
  std::string payload;
  storage::RdbWriter writer(/*compress=*/false, &payload);
  writer.Byte(type);
  writer.Length(count);
  for (const std::string& text : strings) {
    writer.String(text, nullptr);
    payload += suffix;
  }
  payload.append(storage::rdb::kFooterSize, '\0');
  KeyValue value{SpooledBytes::Expecting(payload.size())};
  EXPECT_TRUE(value.payload.Append(payload).ok());
  return value;
}

TEST(SameValue, ComparesTheElementsOfSpooledCollections) {
  using storage::rdb::kTypeHash, storage::rdb::kTypeList, storage::rdb::kTypeSet, storage::rdb::kTypeSortedSet;
  const std::string large(SpooledBytes::kMaxInMemory, 'x');
  const KeyValue set = Collection(kTypeSet, 2, {"a", large + "1"});
  EXPECT_TRUE(SameValue(set, Collection(kTypeSet, 2, {large + "1", "a"}), 0));
  EXPECT_FALSE(SameValue(set, Collection(kTypeSet, 2, {"a", large + "2"}), 0));
  EXPECT_FALSE(SameValue(Collection(kTypeList, 2, {"a", "b"}), Collection(kTypeList, 2, {"b", "a"}), 0));
  const KeyValue hash = Collection(kTypeHash, 2, {"a", "1", "b", "2"});
  EXPECT_TRUE(SameValue(hash, Collection(kTypeHash, 2, {"b", "2", "a", "1"}), 0));
  EXPECT_FALSE(SameValue(hash, Collection(kTypeHash, 2, {"a", "2", "b", "1"}), 0));
  EXPECT_FALSE(SameValue(hash, Collection(kTypeHash, 3, {"a", "1", "b", "2"}), 0));
  const KeyValue scored = Collection(kTypeSortedSet, 1, {"a"}, BytesOf(0.0));
  EXPECT_FALSE(SameValue(scored, Collection(kTypeSortedSet, 1, {"a"}, BytesOf(1.0)), 0));
  EXPECT_FALSE(SameValue(scored, Collection(kTypeSet, 1, {"a"}), 0));
}

TEST(SameValue, ComparesContentsAndTimesButNotEncodings) {
  const std::string text(100, 'x');
  EXPECT_TRUE(SameValue(StringValue(text, 500), StringValue(text, 500, /*compress=*/true), 100));
  EXPECT_FALSE(SameValue(StringValue(text, 500), StringValue(text, 501), 100));
  EXPECT_FALSE(SameValue(StringValue(text, 500), StringValue(text, storage::kNoExpiry), 100));
  EXPECT_FALSE(SameValue(StringValue(text, 500), StringValue(text + "y", 500), 100));
  EXPECT_FALSE(SameValue(StringValue(text, 500), {}, 100));
  EXPECT_TRUE(SameValue(StringValue(text, 500), {}, 500));
}

}  // namespace
}  // namespace skein::admin
