#include <gtest/gtest.h>

#include "ops/admin/archive/flushes.h"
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

void LogMark(Chain& chain, Lsn lsn, UnixMillis time, const storage::SlotMark& mark) {
  FeedMessage message;
  message.lsn = lsn;
  message.time = time;
  ASSERT_TRUE(message.ParseSlots(mark));
  chain.NoteSlots(message);
  chain = Chain::Parse(chain.Text()).value();
}

// `seen` is the follower's time if the feed has noticed a step.
void Checkpoint(Chain& chain, Lsn lsn, UnixMillis time, UnixMillis seen = 0, const std::vector<Flush>& flushes = {}) {
  FeedMessage message;
  message.time = time;
  message.positions = {"position:" + std::to_string(lsn)};
  message.clock_stepped = seen != 0;
  const UnixMillis segment = chain.SegmentTime();
  chain.NoteCheckpoint(message, flushes, seen != 0 ? seen : time);
  chain = Chain::Parse(chain.Text()).value();
  EXPECT_GT(chain.SegmentTime(), segment);
}

TEST(Timeline, HandoversOrderOwnersWhateverTheirClocksSay) {
  const Period all{10, 90'000};
  std::vector<Chain> chains = {ChainOf("a", all, "0-16383"), ChainOf("b", all, ""), ChainOf("c", all, "")};
  LogMark(chains[0], 500, 1000, {"1-16383", "", "1=0-0"});
  LogMark(chains[1], 600, 61'000, {"0-0", "", "1=0-0"});
  LogMark(chains[1], 700, 62'000, {"", "", "2=0-0"});
  LogMark(chains[2], 800, 2000, {"0-0", "", "2=0-0"});
  EXPECT_EQ(Timeline(chains).Restorable(), std::vector{all});
  EXPECT_EQ(SourcesOfSlot0(chains, 1500), "a<500");
  EXPECT_EQ(SourcesOfSlot0(chains, 61'500), "c");
  EXPECT_TRUE(chains[1].Text().starts_with("skein-changes 1\n"));
  chains.erase(chains.begin() + 1);
  EXPECT_EQ(SourcesOfSlot0(chains, 1500), "refused");
}

TEST(Timeline, AMigratingSlotIsCoveredWhileItsTargetIsArchived) {
  std::vector<Chain> chains = {ChainOf("a", {10, 9000}, "0-16383"), ChainOf("b", {10, 5000}, "")};
  LogMark(chains[0], 400, 800, {"0-16383", "0-0", "b=0-0"});
  EXPECT_EQ(Timeline(chains).Latest(), 5000);
  EXPECT_EQ(RangesText(Timeline(chains).Uncovered(5001)), "0");
  EXPECT_EQ(SourcesOfSlot0(chains, 900), "a");
  LogMark(chains[1], 400, 700, {"0-0", "", "=0-0"});
  EXPECT_EQ(SourcesOfSlot0(chains, 900), "b");
}

TEST(Timeline, ASourceMayLoseAnOpenSlotBeforeTheTargetLogsItsGain) {
  std::vector<Chain> chains = {ChainOf("a", {10, 9000}, "0-16383"), ChainOf("b", {10, 9000}, "")};
  LogMark(chains[1], 300, 700, {"", "0-0", "=0-0"});
  LogMark(chains[0], 400, 800, {"0-16383", "0-0", "b=0-0"});
  LogMark(chains[0], 500, 900, {"1-16383", "0-0", "=0-0"});
  LogMark(chains[1], 400, 920, {"0-0", "", "=0-0"});
  LogMark(chains[0], 600, 930, {"1-16383", "", "=0-0"});
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 9000}}));
  EXPECT_EQ(SourcesOfSlot0(chains, 910), "a<500b<400");
}

TEST(Timeline, TheTimesOfAClockThatWasBrieflyWrongAreLeftOut) {
  for (const UnixMillis wrong : {5000, 900'000}) {
    std::vector<Chain> chains = {ChainOf("a", {100'000, 110'000}, "0-16383")};
    Checkpoint(chains[0], 200, wrong, wrong);
    Checkpoint(chains[0], 300, wrong + 800, 0, {{wrong + 1, "FLUSHALL"}});
    Checkpoint(chains[0], 400, 111'000, 111'000);
    Checkpoint(chains[0], 500, 120'000);
    const Timeline timeline(chains);
    EXPECT_EQ(timeline.Restorable(), (std::vector<Period>{{100'000, 110'000}, {111'000, 120'000}}));
    EXPECT_EQ(timeline.Plan(110'000).value()[0].ceilings[0], 100u);
    EXPECT_EQ(timeline.Plan(111'000).value()[0].floors[0], 400u);
    EXPECT_EQ(FlushesOf(chains).at(0).time, 110'001);
    EXPECT_EQ(LastTimeOf(chains[0]), 120'000);
  }
}

TEST(Timeline, ARepeatedTimeMeansItsLastOccurrence) {
  std::vector<Chain> chains = {ChainOf("a", {10, 90'000}, "0-16383")};
  EXPECT_EQ(Timeline(chains).Restorable(50'000), (std::vector<Period>{{10, 50'000}}));
  Checkpoint(chains[0], 200, 50'000);
  Checkpoint(chains[0], 300, 60'000);
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 60'000}}));
  EXPECT_EQ(Timeline(chains).Plan(55'000).value()[0].floors[0], 200u);
}

// Notes the first checkpoint of a new feed, which cannot notice a step. The follower's clocks both show `now`.
void Reconnect(Chain& chain, Lsn lsn, UnixMillis time, UnixMillis now) {
  FeedMessage message;
  message.time = time;
  message.positions = {"position:" + std::to_string(lsn)};
  message.asked = message.arrived = SteadyTime(std::chrono::milliseconds(now));
  chain.NoteCheckpoint(message, {}, now);
}

TEST(Timeline, ASuccessorWhoseClockIsFarAheadLeavesAGap) {
  const auto restorable = [](UnixMillis pause, UnixMillis ahead) {
    std::vector<Chain> chains = {ChainOf("a", {10, 90'000}, "0-16383")};
    Reconnect(chains[0], 200, 100'000, 100'000);
    Reconnect(chains[0], 300, 100'000 + pause + ahead, 100'000 + pause);
    return Timeline(chains).Restorable();
  };
  EXPECT_EQ(restorable(1000, 60'000), (std::vector<Period>{{10, 100'000}, {161'000, 161'000}}));
  EXPECT_EQ(restorable(1000, 1500), (std::vector<Period>{{10, 102'500}}));
  EXPECT_EQ(restorable(600'000, 5000), (std::vector<Period>{{10, 705'000}}));
}

TEST(Timeline, AClockThatIsCorrectedWhileTheFollowerIsStoppedKeepsTheEarlierTimes) {
  for (const UnixMillis pause : {1000, 900'000}) {
    std::vector<Chain> chains = {ChainOf("a", {10, 1'000'000}, "0-16383")};
    Checkpoint(chains[0], 200, 10'000, 1'000'000);
    Reconnect(chains[0], 300, 1'000'000 + pause, 1'000'000 + pause);
    EXPECT_EQ(Timeline(chains).Plan(500'000).value()[0].ceilings[0], 100u) << pause;
  }
}

TEST(Timeline, APauseWhileAClockRepeatsTimesIsNoStep) {
  std::vector<Chain> chains = {ChainOf("a", {10, 1'000'000}, "0-16383")};
  Checkpoint(chains[0], 200, 10'000, 1'000'000);
  Reconnect(chains[0], 300, 70'000, 1'060'000);
  EXPECT_EQ(Timeline(chains).Restorable(), (std::vector<Period>{{10, 70'000}}));
}

TEST(Timeline, AChainThatBeganUnderASlowClockSkipsTimesOnlyIfThatClockIsCorrected) {
  const auto restorable = [](UnixMillis time, UnixMillis now) {
    std::vector<Chain> chains = {ChainOf("a", {10'000, 20'000}, "0-16383")};
    chains[0].name = NewChainName("shop", 1'010'000);
    Reconnect(chains[0], 200, time, now);
    return Timeline(chains).Restorable();
  };
  EXPECT_EQ(restorable(5'000'000, 6'000'000), (std::vector<Period>{{10'000, 5'000'000}}));
  EXPECT_EQ(restorable(6'000'000, 6'000'000), (std::vector<Period>{{10'000, 20'000}, {6'000'000, 6'000'000}}));
}

TEST(Timeline, AChainFromTheFutureYieldsToALaterOne) {
  std::vector<Chain> chains = {ChainOf("a", {8000, 9000}, "0-16383"), ChainOf("a", {10, 20}, "0-16383")};
  chains[1].min_rank = chains[0].Rank() + 1;
  EXPECT_EQ(Timeline(chains).Latest(), 20);
  Checkpoint(chains[1], 200, 8500);
  EXPECT_EQ(Timeline(chains).Plan(8200).value()[0].chain, &chains[1]);
}

TEST(Flushes, ThePartsOfSeveralShardsAreOneEntry) {
  using Times = std::vector<UnixMillis>;
  const auto listed = [](const Times& a, const Times& b) {
    std::vector<Chain> chains = {ChainOf("a", {1, 9'000'000}, ""), ChainOf("b", {1, 9'000'000}, "")};
    for (const UnixMillis second : a) chains[0].NoteFlush({second * 1000, "FLUSHALL"});
    for (const UnixMillis second : b) chains[1].NoteFlush({second * 1000, "FLUSHALL"});
    Times seconds;
    for (const Flush& flush : FlushesOf(chains)) seconds.push_back(flush.time / 1000);
    return seconds;
  };
  EXPECT_EQ(listed({13}, {10}), (Times{10}));
  EXPECT_EQ(listed({10, 15}, {40, 45}), (Times{10, 15}));
  EXPECT_EQ(listed({10, 103}, {100}), (Times{10, 100}));
  EXPECT_EQ(listed({10}, {5000}), (Times{10, 5000}));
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
