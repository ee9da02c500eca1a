#include <gtest/gtest.h>

#include "ops/admin/archive/timeline.h"

namespace skein::admin {
namespace {

// A chain with one storage shard that owns the slots `owned` from the start.
Chain ChainOf(const std::string& shard_id, Period period, const std::string& owned) {
  Chain chain;
  chain.cluster = "shop";
  chain.shard_id = shard_id;
  chain.databases = 1;
  chain.logs.push_back({0, 0, "position:100"});
  FeedMessage first;
  first.owned = ParseSlotRanges(owned).value();
  chain.NoteSlots(first);
  chain.from = period.from;
  chain.until = period.until;
  return chain;
}

void ChangeSlots(Chain& chain, Lsn lsn, UnixMillis time, const std::string& owned, const std::string& open = "",
                 bool exact = true) {
  FeedMessage message;
  message.lsn = lsn;
  message.time = time;
  message.exact = exact;
  message.owned = ParseSlotRanges(owned).value();
  message.open = ParseSlotRanges(open).value();
  chain.NoteSlots(message);
}

// The shards from which slot 0 is taken, each with its limit unless it has none.
std::string SourcesOfSlot0(const std::vector<Chain>& chains, UnixMillis time) {
  const auto plans = Timeline(chains).Plan(time);
  if (!plans) return "refused";
  std::string text;
  for (const ChainPlan& plan : *plans) {
    if (plan.limits[0] == 0) continue;
    text += plan.chain->shard_id + (plan.limits[0] == ~Lsn{0} ? "" : "<" + std::to_string(plan.limits[0]));
  }
  return text;
}

TEST(Timeline, ASlotStaysWithItsSourceUntilALaterClockGainsIt) {
  std::vector<Chain> chains = {ChainOf("a", {10, 90'000}, "0-16383"), ChainOf("b", {20, 90'000}, "")};
  ChangeSlots(chains[0], 500, 1000, "1-16383");
  ChangeSlots(chains[1], 700, 3000, "0-0");
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 90'000}}));
  EXPECT_EQ(SourcesOfSlot0(chains, 2999), "a<500");
  EXPECT_EQ(SourcesOfSlot0(chains, 3000), "b");
  EXPECT_EQ(SourcesOfSlot0(chains, 9), "refused");
  EXPECT_EQ(SourcesOfSlot0(chains, 90'001), "refused");
}

TEST(Timeline, AnEarlierClockGainsASlotWithAllItsRecords) {
  std::vector<Chain> chains = {ChainOf("a", {10, 9000}, "0-16383"), ChainOf("b", {20, 9000}, "")};
  ChangeSlots(chains[0], 500, 3000, "1-16383");
  ChangeSlots(chains[1], 700, 1000, "0-0");
  EXPECT_EQ(SourcesOfSlot0(chains, 999), "a<500");
  EXPECT_EQ(SourcesOfSlot0(chains, 2000), "b");
  EXPECT_EQ(Timeline(chains).Plan(2000)->back().floors[0], 700u);
}

TEST(Timeline, ASlotOfAShardThatIsNotArchivedYetLeavesAGap) {
  std::vector<Chain> chains = {ChainOf("a", {10, 9000}, "0-16383"), ChainOf("b", {3000, 9000}, "0-0")};
  ChangeSlots(chains[0], 400, 800, "0-16383", "0-0");
  ChangeSlots(chains[0], 500, 1000, "1-16383");
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 800}, {3000, 9000}}));
}

TEST(Timeline, ASlotThatMovesKeyByKeyComesFromBoth) {
  std::vector<Chain> chains = {ChainOf("a", {10, 9000}, "0-16383"), ChainOf("b", {10, 9000}, "")};
  ChangeSlots(chains[1], 300, 700, "", "0-0");
  ChangeSlots(chains[0], 400, 800, "0-16383", "0-0");
  EXPECT_EQ(SourcesOfSlot0(chains, 900), "ab");
}

TEST(Timeline, AMigrationThatNoNodeRemembersLeavesAGap) {
  std::vector<Chain> chains = {ChainOf("a", {10, 1000}, "0-16383"), ChainOf("b", {10, 9000}, "")};
  ChangeSlots(chains[0], 900, 5000, "1-16383", "", /*exact=*/false);
  chains[0].until = 9000;
  ChangeSlots(chains[1], 700, 3000, "0-0");
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 1000}, {3000, 9000}}));
}

TEST(Timeline, GapsDoNotCountForRetention) {
  EXPECT_EQ(RetentionCutoff({{100, 200}, {5000, 5010}}, 50), 160);
  EXPECT_EQ(RetentionCutoff({{100, 200}, {5000, 5010}}, 111), 0);
}

TEST(Chain, RepeatedSlotChangesAreIgnored) {
  Chain chain = ChainOf("a", {10, 9000}, "0-16383");
  for (int feeds = 0; feeds < 2; ++feeds) {
    ChangeSlots(chain, 500, 1000, "1-16383");
    ChangeSlots(chain, 500, 2000, "0-16383");
  }
  EXPECT_EQ(chain.roles.size(), 3u);
}

TEST(Chain, TheManifestIsReadBackOrRefused) {
  Chain chain = ChainOf("a", {10, 9000}, "0-5,7-16383");
  chain.NoteFlush({2000, "FLUSHDB 3"});
  chain.NoteFlush({1999, "FLUSHDB 3"});
  chain.log_names.push_back({SegmentName(0), "part-1.log"});
  const std::string text = chain.Text();
  EXPECT_NE(text.find("\nflush 1999 FLUSHDB 3\nsha256"), std::string::npos) << text;
  ASSERT_TRUE(Chain::Parse(text).ok());
  EXPECT_EQ(Chain::Parse(text)->Text(), text);
  for (size_t i = 0; i < text.size(); ++i) {
    std::string damaged = text;
    damaged[i] ^= 1;
    EXPECT_TRUE(absl::IsDataLoss(Chain::Parse(damaged).status())) << i;
  }
  EXPECT_EQ(ClusterOfChain(NewChainName("my-shop", 1'700'000'000'000)), "my-shop");
}

TEST(Chain, RecordsWhenDatabasesWereWhole) {
  Chain chain = ChainOf("a", {100, 900}, "0-16383");
  chain.NoteWhole(0, {});
  EXPECT_TRUE(chain.Text().starts_with("skein-changes 1\n"));
  chain.NoteWhole(200, {1, 3});
  chain.NoteWhole(300, {1, 3});
  chain.NoteWhole(500, {1});
  chain.NoteWhole(400, {});  // the clock has gone back
  EXPECT_TRUE(chain.Text().starts_with("skein-changes 2\n"));
  const auto parsed = Chain::Parse(chain.Text());
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->whole.size(), 2u);
  EXPECT_EQ(parsed->WholeAt(200), DatabaseSet());
  EXPECT_EQ(parsed->WholeAt(201), (DatabaseSet{1, 3}));
  EXPECT_EQ(parsed->WholeAt(900), DatabaseSet());
}

}  // namespace
}  // namespace skein::admin
