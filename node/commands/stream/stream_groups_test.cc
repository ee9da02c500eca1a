// Consumer groups: their effects and their times.
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "node/commands/stream/stream_groups_testing.h"
#include "storage/shard/digest.h"
#include "storage/shard/snapshot_testing.h"

namespace skein::node {
namespace {

TEST_F(ConsumerGroups, LogWhatWasDecided) {
  h_.now_ms = 50;
  EXPECT_EQ(Effects("XGROUP CREATE s g $ MKSTREAM"), "XGCREATE s g 0-0 -1");
  EXPECT_EQ(h_.TakeEvents(), "xgroup-create s");
  AddEntries(4);
  h_.TakeEvents();
  EXPECT_EQ(Effects("XREADGROUP GROUP g a COUNT 3 STREAMS s >"), "XGREAD s g a 50 3-0 3 1-0 2-0 3-0");
  EXPECT_EQ(Effects("XREADGROUP GROUP g a NOACK STREAMS s >"), "XGREAD s g a 50 4-0 4");
  EXPECT_EQ(Effects("XREADGROUP GROUP g b STREAMS s >"), "XGCONSUMER s g b 50 -1");
  h_.now_ms = 60;
  for (const char* idle :
       {"XREADGROUP GROUP g b STREAMS s >", "XREADGROUP GROUP g b STREAMS s 0", "XACK s g 4", "XCLAIM s g b 11 1",
        "XAUTOCLAIM s g b 11 0", "XGROUP CREATECONSUMER s g b", "XGROUP DELCONSUMER s g c", "XGROUP DESTROY s h"}) {
    EXPECT_EQ(Effects(idle), "") << idle;
  }
  EXPECT_EQ(Effects("XREADGROUP GROUP g a STREAMS s 2"), "XGCONSUMER s g a 60 50 3-0 60 2");
  h_.Run("XDEL s 1");
  EXPECT_EQ(Effects("XAUTOCLAIM s g b 10 0"), "XGCONSUMER s g b 60 60 2-0 60 2 XACK s g 1-0");
  EXPECT_EQ(Effects("XCLAIM s g b 0 3 IDLE 5 RETRYCOUNT 9 LASTID 7"),
            "XGREAD s g b 60 7-0 4 XGCONSUMER s g b 60 60 3-0 55 9");
  EXPECT_EQ(Effects("XACK s g 3 9 3"), "XACK s g 3-0");
  EXPECT_EQ(Effects("XGROUP SETID s g $ ENTRIESREAD 2"), "XGSETID s g 4-0 2");
  ExpectReplayEqual();
  EXPECT_EQ(Effects("XGROUP DELCONSUMER s g b"), "XGDELCONSUMER s g b");
  EXPECT_EQ(Effects("XGROUP DESTROY s g"), "XGDESTROY s g");
  EXPECT_EQ(h_.TakeEvents(),
            "xgroup-createconsumer s, xgroup-createconsumer s, xdel s, xgroup-setid s, xgroup-delconsumer s, "
            "xgroup-destroy s");
  ExpectReplayEqual();
}

TEST_F(ConsumerGroups, TellIdleTimesAndKeepThemInPayloads) {
  AddEntries(2);
  h_.Run("XGROUP CREATE s g 0");
  h_.Run("XGROUP CREATECONSUMER s g b");
  h_.Run("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
  h_.now_ms += 100;
  h_.Run("XREADGROUP GROUP g a STREAMS s >");
  h_.now_ms += 20;
  h_.Run("XREADGROUP GROUP g a STREAMS s >");
  h_.now_ms += 3;
  ASSERT_EQ(h_.Run({"RESTORE", "t", "0", Payload("s")}), "+OK\r\n");
  EXPECT_EQ(Ask("XINFO CONSUMERS t g"), "name a pending 2 idle 3 inactive 23 name b pending 0 idle 123 inactive -1");
  EXPECT_EQ(Ask("XPENDING t g - + 9"), "1-0 a 123 1 2-0 a 23 1");
  EXPECT_EQ(Ask("XPENDING t g IDLE 24 - + 9 a"), "1-0 a 123 1");
  h_.now_ms -= 50;
  EXPECT_EQ(Ask("XPENDING t g (1 + 9"), "2-0 a 0 1") << "the clock was set back";
}

TEST_F(ConsumerGroups, DeletionsAndReleasesLogWhatWasDecided) {
  AddEntries(9);
  h_.Run("XGROUP CREATE s g 0");
  h_.Run("XREADGROUP GROUP g a COUNT 8 STREAMS s >");
  h_.TakeEvents();
  EXPECT_EQ(Effects("XACKDEL s g ACKED IDS 2 1 9"), "XACK s g 1-0 XDEL s 1-0");
  EXPECT_EQ(Effects("XDELEX s ACKED IDS 2 2 9"), "");
  EXPECT_EQ(Effects("XDELEX s DELREF IDS 1 2"), "XACK s g 2-0 XDEL s 2-0");
  h_.Run("XACK s g 3 4 6");
  EXPECT_EQ(Effects("XTRIM s MAXLEN 6 ACKED"), "XTRIM s MAXLEN 6");
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMRUNS s 0 1 2 1");
  EXPECT_NE(Ask("XINFO STREAM s").find("max-deleted-entry-id 2-0"), std::string::npos);
  EXPECT_EQ(Effects("XADD s DELREF MAXLEN 4 10 f v"), "XADD s 10-0 f v XGACKOLDEST s g 1 XTRIM s MAXLEN 4");
  EXPECT_EQ(Effects("XNACK s g SILENT IDS 2 7 9"), "XGRELEASE s g 7-0 0");
  EXPECT_EQ(h_.TakeEvents(), "xdel s, xdel s, xtrim s, xtrim s, xadd s, xtrim s");
  ASSERT_EQ(h_.Run({"RESTORE", "t", "0", Payload("s")}), "+OK\r\n");
  EXPECT_EQ(Ask("XPENDING t g - + 9"), "7-0  -1 0 8-0 a 0 1");
  ExpectReplayEqual();
}

TEST_F(ConsumerGroups, DeletingTheMainConsumerLeavesTheOtherPendingEntries) {
  AddEntries(3000);
  for (const char* command : {"XGROUP CREATE s g 0", "XREADGROUP GROUP g a STREAMS s >", "XCLAIM s g b 0 2000 5 JUSTID",
                              "XCLAIM s g c 0 900 IDLE 7", "XNACK s g FAIL IDS 1 70"}) {
    h_.Run(command);
  }
  EXPECT_EQ(Ask("XGROUP DELCONSUMER s g a"), "2996");
  EXPECT_EQ(Ask("XPENDING s g - + 9"), "5-0 b 0 1 70-0  -1 1 900-0 c 7 2 2000-0 b 0 1");
  ExpectReplayEqual();
}

TEST_F(ConsumerGroups, TrimmingPassesLongRunsOfPendingEntries) {
  AddEntries(1000);
  for (const char* command :
       {"XGROUP CREATE s g 0", "XGROUP CREATE s h 600", "XREADGROUP GROUP g a COUNT 900 STREAMS s >",
        "XREADGROUP GROUP h a COUNT 100 STREAMS s >", "XREADGROUP GROUP h a NOACK STREAMS s >", "XDEL s 300",
        "XACK s g 256 257 258 599 650 701 800 900"}) {
    h_.Run(command);
  }
  EXPECT_EQ(Effects("XTRIM s MAXLEN 994 ACKED"), "XTRIMRUNS s 255 3 597 1 699 1");
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMRUNS s 793 1 893 1");
}

TEST_F(ConsumerGroups, AReadClaimsTheLongestIdleEntriesFirst) {
  h_.now_ms = 1000;
  AddEntries(7);
  for (const char* command :
       {"XGROUP CREATE s g 0", "XREADGROUP GROUP g a COUNT 5 STREAMS s >", "XNACK s g FAIL IDS 1 4",
        "XCLAIM s g a 0 3 IDLE 500", "XCLAIM s g a 0 1 2 IDLE 400", "XDEL s 2"}) {
    h_.Run(command);
  }
  EXPECT_EQ(Ask("XREADGROUP GROUP g b COUNT 2 CLAIM 400 STREAMS s >"), "s 4-0 f v 1000 1 3-0 f v 500 2");
  EXPECT_EQ(Effects("XREADGROUP GROUP g b CLAIM 401 COUNT 1 STREAMS s >"), "XGREAD s g b 1000 6-0 6 6-0");
  EXPECT_EQ(Ask("XREADGROUP GROUP g c NOACK CLAIM 400 STREAMS s >"), "s 1-0 f v 400 2 7-0 f v 0 0");
  EXPECT_EQ(Ask("XREADGROUP GROUP g c CLAIM 1 STREAMS s >"), "nil");
  EXPECT_EQ(Ask("XPENDING s g - + 9"), "1-0 c 0 3 2-0 a 400 2 3-0 b 0 3 4-0 b 0 2 5-0 a 0 1 6-0 b 0 1");
  ExpectReplayEqual();
}

TEST_F(ConsumerGroups, ProducersAreLoggedCountedAndForgotten) {
  h_.now_ms = 5000;
  h_.config.stream_idmp_duration = 2;
  EXPECT_EQ(Effects("XADD s IDMP p i * f v"), "XADD s 5000-0 f v XIDMPSET s 2 100 0 0 XIDMPADD s p i 5000-0");
  h_.config.stream_idmp_duration = 50;
  h_.now_ms = 7000;
  EXPECT_EQ(Effects("XADD s IDMP p i * f v"), "XIDMPSET s 2 100 1 1");
  EXPECT_EQ(h_.TakeEvents(), "xadd s");
  h_.now_ms = 7001;
  EXPECT_EQ(Ask("XADD s IDMP p i * f v"), "7001-0") << "it has expired, although it is still held";
  for (int i = 0; i < 3000; ++i) h_.Run(fmt::format("XADD s IDMP p{} m{} * f v", i % 20, i));
  h_.now_ms = 8000;
  h_.Run("XADD s IDMP p0 last * f v");
  EXPECT_NE(Ask("XINFO STREAM s").find("pids-tracked 21 iids-tracked 2001"), std::string::npos);
  h_.Run("COPY s copy");
  h_.Run({"RESTORE", "restored", "0", Payload("s")});
  EXPECT_EQ(h_.log(0).records.back().level, 3);
  EXPECT_EQ(h_.shard(0).PartlyExpiringKeyCount(0), 0u) << "these are no hashes";

  const uint64_t before = h_.shard(0).entry_bytes();
  int slices = 0;
  for (bool more = true; more; ++slices) {
    h_.shard(0).Begin(9002);
    more = h_.shard(0).expiration().ExpireSome(32).more_due;
    h_.shard(0).End();
  }
  EXPECT_GT(slices, 3 * 2000 / 33);
  EXPECT_GT(before - h_.shard(0).entry_bytes(), 3 * 2000 * 60u);
  for (const char* key : {"s", "copy", "restored"}) {
    EXPECT_NE(Ask(fmt::format("XINFO STREAM {}", key)).find("pids-tracked 1 iids-tracked 1 "), std::string::npos)
        << key;
  }
  ExpectReplayEqual();
}

TEST_F(ConsumerGroups, TheShardKnowsWhetherAKeyNeedsLevelThree) {
  for (const auto& [command, needs] :
       std::initializer_list<std::pair<const char*, bool>>{{"XADD s 1 f v", false},
                                                           {"XGROUP CREATE s g 0", true},
                                                           {"COPY s t DB 1", true},
                                                           {"XGROUP DESTROY s g", true},
                                                           {"SWAPDB 0 1", true},
                                                           {"RENAME t u", true},
                                                           {"SET u text", false},
                                                           {"XADD v IDMPAUTO p * f v", true},
                                                           {"FLUSHDB", false}}) {
    h_.Run(command);
    EXPECT_EQ(h_.shard(0).NeededLevel() == 3, needs) << command;
  }
}

TEST_F(ConsumerGroups, NeedLevelThree) {
  AddEntries(2);
  h_.Run("XGROUP CREATE s g 0");
  EXPECT_EQ(h_.log(0).records.back().level, 3);
  h_.Run("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
  h_.Run({"RESTORE", "t", "0", Payload("s")});
  EXPECT_EQ(h_.log(0).records.back().level, 3);
}

TEST_F(ConsumerGroups, MalformedEffectsAreRefused) {
  for (const char* effect :
       {"XGCREATE s g 1 0",           "XGCREATE s g 1-0 -2",          "XGSETID s g 1-0 x",    "XGCONSUMER s g c x 0",
        "XGCONSUMER s g c 0 0 1-0 5", "XGCONSUMER s g c 0 0 1-0 5 x", "XGREAD s g c x 1-0 0", "XGREAD s g c 0 1-0 0 x",
        "XGRELEASE s g 1-0 1 2-0",    "XGRELEASE s g 1-0 x",          "XTRIMRUNS s 1 1 3",    "XTRIMRUNS s 1 0",
        "XTRIMRUNS s 1 2 2 1",        "XGACKOLDEST s g -1",           "XACK s g x",           "XACK s g",
        "XIDMPSET s 0 1 0 0",         "XIDMPSET s 1 10001 0 0",       "XIDMPADD s p i 1",     "XIDMPEXPIRE s 1 -1"}) {
    std::string body = fmt::format("*{}\r\n", SplitWords(effect).size());
    for (const std::string& word : SplitWords(effect)) body += fmt::format("${}\r\n{}\r\n", word.size(), word);
    EXPECT_TRUE(absl::IsDataLoss(h_.shard(0).ApplyRecord(0, 0, body))) << effect;
  }
}

TEST_F(ConsumerGroups, AreCountedInMemoryAndInTheDigest) {
  AddEntries(10000);
  const uint64_t plain = h_.shard(0).entry_bytes();
  std::set<std::string> digests = {storage::DigestOf(h_.shard(0)).Hex()};
  for (const char* change : {"XGROUP CREATE s g 0", "XREADGROUP GROUP g a STREAMS s >", "XGROUP CREATECONSUMER s g b",
                             "XCLAIM s g b 0 7 JUSTID", "XCLAIM s g b 0 7", "XCLAIM s g b 0 7 JUSTID IDLE 1",
                             "XACK s g 8", "XGROUP SETID s g $"}) {
    h_.Run(change);
    EXPECT_TRUE(digests.insert(storage::DigestOf(h_.shard(0)).Hex()).second) << change;
  }
  EXPECT_NEAR(static_cast<double>(h_.shard(0).entry_bytes() - plain) / 10000, 69, 4) << "bytes a pending entry";
  h_.Run("XGROUP DESTROY s g");
  EXPECT_EQ(h_.shard(0).entry_bytes(), plain);
  EXPECT_GT(h_.shard(0).reclaiming_bytes(), 500'000u) << "it is freed later";
  while (h_.shard(0).Housekeep()) {
  }
  EXPECT_EQ(h_.shard(0).reclaiming_bytes(), 0u);
}

TEST_F(ConsumerGroups, ASnapshotHoldsTheStateOfItsBeginning) {
  AddEntries(3000);
  h_.Run("XGROUP CREATE s g 0");
  h_.Run("XREADGROUP GROUP g a COUNT 2000 STREAMS s >");
  const storage::ShardContents before = storage::ContentsOf(h_.shard(0));
  const auto sink = std::make_shared<storage::ThreadSink>();
  ASSERT_TRUE(h_.shard(0).snapshots().Begin({std::make_shared<storage::SnapshotBudget>(1u << 24, nullptr), sink}).ok());
  for (const char* change : {"XACK s g 5", "XAUTOCLAIM s g b 0 900", "XREADGROUP GROUP g c STREAMS s >",
                             "XGROUP DELCONSUMER s g a", "XGROUP CREATE s h $"}) {
    h_.Run(change);
  }
  while (h_.shard(0).snapshots().Step(1) != storage::SnapshotStep::kDone) {
  }
  EXPECT_TRUE(sink->Join().contents() == before);
  EXPECT_FALSE(storage::ContentsOf(h_.shard(0)) == before);
}

}  // namespace
}  // namespace skein::node
