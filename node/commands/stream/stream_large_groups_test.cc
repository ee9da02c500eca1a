// The work of commands on groups with many pending entries, counted in steps, visits and bytes.
#include <algorithm>
#include <cstdint>
#include <string>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/stream/acknowledged_runs.h"
#include "node/commands/stream/stream_groups_testing.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

// The entries 1 to kEntries are pending in the group g: the first ten for a, the next ten for b, and so on in turns.
class LargeConsumerGroups : public ConsumerGroups {
 protected:
  static constexpr int kEntries = 20000;

  void SetUp() override {
    AddEntries(kEntries);
    h_.Run("XGROUP CREATE s g 0");
    for (int i = 0; i < kEntries / 10; ++i)
      h_.Run(fmt::format("XREADGROUP GROUP g {} COUNT 10 STREAMS s >", "ab"[i % 2]));
  }
  storage::Stream StreamAt(const char* key = "s", uint32_t db = 0) {
    return storage::Stream(*h_.shard(0).keyspace().db(db).Find(storage::Key(key)));
  }
  void DeleteEvenEntries() {
    for (int id = 2; id <= kEntries; id += 2) h_.Run(fmt::format("XDEL s {}", id));
  }
  uint64_t StepsToFindAcknowledged(uint64_t expected) {
    const streams::AcknowledgedRuns found(StreamAt(), StreamAt().size(), UINT64_MAX, UINT64_MAX);
    EXPECT_EQ(found.count(), expected);
    return found.steps();
  }
};

TEST_F(LargeConsumerGroups, TheEntriesOfADeletedConsumerAreFreedInSteps) {
  const uint64_t before = h_.shard(0).entry_bytes();
  EXPECT_EQ(Ask("XGROUP DELCONSUMER s g a"), "10000");
  EXPECT_EQ(StreamAt().abandoned(), 10000u) << "the command has visited none";
  EXPECT_EQ(Ask("XPENDING s g"), "10000 11-0 20000-0 b 10000");
  EXPECT_EQ(Ask("XACK s g 1"), "0");
  ExpectReplayEqual();
  const size_t records = h_.log(0).records.size();
  for (uint64_t left = 10000; Sweep();) {
    left -= std::min<uint64_t>(left, storage::PendingEntries::kSweepStep);
    ASSERT_EQ(StreamAt().abandoned(), left);
  }
  EXPECT_EQ(StreamAt().abandoned(), 0u);
  EXPECT_GT(before - h_.shard(0).entry_bytes(), 10000 * 16u);
  EXPECT_EQ(h_.log(0).records.size(), records);
  ExpectReplayEqual();
}

TEST_F(LargeConsumerGroups, ReadersDoNotPassManyAbandonedEntries) {
  for (const char* command :
       {"XCLAIM s g c 0 15 3 IDLE 9", "XNACK s g FAIL IDS 1 19985", "XDEL s 12", "XGROUP DELCONSUMER s g a"}) {
    h_.Run(command);
  }
  for (const bool merges : {true, false}) {
    for (int i = 0; !merges && i < 2000; ++i) h_.Run(fmt::format("XGROUP CREATECONSUMER s g idle{}", i));
    ASSERT_EQ(StreamAt().groups().front().MergesOwners(), merges);
    h_.Run("COPY s t REPLACE");
    EXPECT_EQ(Ask("XPENDING t g - + 3"), "3-0 c 9 2 11-0 b 0 1 12-0 b 0 1");
    EXPECT_EQ(Ask("XPENDING t g IDLE 5 4 + 9"), "15-0 c 9 2 19985-0  -1 1");
    EXPECT_EQ(Ask("XREADGROUP GROUP g d COUNT 5 CLAIM 0 STREAMS t >"),
              fmt::format("t 19985-0 f v {} 1 3-0 f v 9 2 15-0 f v 9 2 11-0 f v 0 1 13-0 f v 0 1", h_.now_ms));
    EXPECT_EQ(Ask("XAUTOCLAIM t g d 0 4 COUNT 2 JUSTID"), "13-0 11-0 12-0");
  }
}

TEST_F(LargeConsumerGroups, SweepingFollowsTheKey) {
  for (const char* command : {"XGROUP DELCONSUMER s g a", "COPY s gone", "COPY s flushed DB 2", "COPY s destroyed",
                              "COPY s copy DB 1", "RENAME s t", "EXPIRE t 1000", "SWAPDB 1 3", "DEL gone",
                              "XGROUP DESTROY destroyed g", "SWAPDB 0 2", "FLUSHDB"}) {
    ASSERT_FALSE(h_.Run(command).starts_with('-')) << command;
  }
  int steps = 0;
  while (Sweep()) ++steps;
  EXPECT_EQ(steps, 2 * 20);
  EXPECT_EQ(StreamAt("t", 2).abandoned() + StreamAt("copy", 3).abandoned(), 0u);
}

TEST_F(LargeConsumerGroups, AbandonedEntriesDoNotAccumulateWithoutSweeping) {
  h_.Run("XGROUP DELCONSUMER s g a");
  for (int i = 0; i < 10000; ++i) h_.Run("XADD s * f v");
  h_.Run("XREADGROUP GROUP g a STREAMS s >");
  EXPECT_EQ(StreamAt().abandoned(), 0u);
}

TEST_F(LargeConsumerGroups, AckedPassesPendingEntriesByCounting) {
  DeleteEvenEntries();
  EXPECT_LT(StepsToFindAcknowledged(0), 5u);
  h_.Run("XACK s g 15001");
  EXPECT_LT(StepsToFindAcknowledged(1), 400u);
  EXPECT_EQ(Effects("XADD s ACKED MAXLEN 5 20001 f v"), "XADD s 20001-0 f v XTRIMRUNS s 7500 1");
}

TEST_F(LargeConsumerGroups, AckedLooksOnceAtEntriesThatArePendingInDifferentGroups) {
  h_.Run("XGROUP CREATE s other 0");
  h_.Run("XREADGROUP GROUP other a STREAMS s >");
  for (int id = 1; id <= kEntries; ++id) h_.Run(fmt::format("XACK s {} {}", id % 2 == 0 ? "g" : "other", id));
  EXPECT_GT(StepsToFindAcknowledged(0), kEntries * 9u / 10);
  EXPECT_EQ(Ask("XTRIM s MAXLEN 0 ACKED"), "0");
  EXPECT_LT(StepsToFindAcknowledged(0), 300u);
  h_.Run("XACK s g 5001 15001");
  EXPECT_LT(StepsToFindAcknowledged(2), 900u);
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMRUNS s 5000 1 15000 1");
  EXPECT_LT(StepsToFindAcknowledged(0), 300u);
}

TEST_F(LargeConsumerGroups, AnApproximateAckedTrimStopsEarlyAndResumes) {
  constexpr int kMany = 60'000;
  for (int id = kEntries + 1; id <= kMany; ++id) h_.Run(fmt::format("XADD s {} f v", id));
  h_.Run("XGROUP CREATE s other 0");
  for (const char* group : {"g", "other"}) h_.Run(fmt::format("XREADGROUP GROUP {} a STREAMS s >", group));
  for (int id = 1; id <= kMany; ++id) h_.Run(fmt::format("XACK s {} {}", id % 2 == 0 ? "g" : "other", id));
  h_.Run(fmt::format("XACK s other {}", kMany));
  EXPECT_EQ(Ask("XTRIM s MAXLEN ~ 0 ACKED"), "0");
  EXPECT_EQ(Ask("XTRIM s MAXLEN ~ 0 ACKED"), "1");
}

TEST_F(LargeConsumerGroups, AckedCutsOutAcknowledgedEntriesBehindAPendingOne) {
  for (const char* command : {"XCLAIM s g c 0 1", "XGROUP DELCONSUMER s g a", "XGROUP DELCONSUMER s g b"})
    h_.Run(command);
  EXPECT_LT(StepsToFindAcknowledged(kEntries - 1), 400u);
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMRUNS s 1 19999");
  EXPECT_EQ(Ask("XRANGE s - +"), "1-0 f v");
  trimmed_acked_ = true;
  ExpectReplayEqual();
}

TEST_F(LargeConsumerGroups, DelrefCutsOutPendingEntriesAndFreesThemLater) {
  h_.Run("XDEL s 7");
  h_.Run("XNACK s g FAIL IDS 2 8 19999");
  EXPECT_EQ(Effects("XTRIM s MAXLEN 15 DELREF"), "XGACKOLDEST s g 19984 XTRIM s MAXLEN 15");
  EXPECT_EQ(Ask("XPENDING s g"), "16 7-0 20000-0 a 6 b 9") << "as in Redis, the deleted entry stays pending";
  EXPECT_LT(h_.shard(0).entry_bytes(), 20'000u);
  EXPECT_GT(h_.shard(0).reclaiming_bytes(), kEntries * 55u);
  ExpectReplayEqual();
}

TEST_F(LargeConsumerGroups, AClaimDoesNotVisitDeletedEntries) {
  DeleteEvenEntries();
  h_.Run({"RESTORE", "restored", "0", Payload("s")});
  for (const char* key : {"s", "restored"}) {
    int visits = 0;
    StreamAt(key).groups().front().ForEachIdle({}, INT64_MAX, [&](const auto&) { return ++visits > 0; });
    EXPECT_EQ(visits, kEntries / 2) << key;
  }
  EXPECT_EQ(Ask("XREADGROUP GROUP g c COUNT 2 CLAIM 0 STREAMS s >"), "s 1-0 f v 0 1 3-0 f v 0 1");
  EXPECT_EQ(Ask("XPENDING s g - + 4"), "1-0 c 0 2 2-0 a 0 1 3-0 c 0 2 4-0 a 0 1");
}

}  // namespace
}  // namespace skein::node
