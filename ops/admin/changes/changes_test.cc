#include <unistd.h>

#include <random>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "ops/admin/changes/change_lines.h"
#include "ops/admin/changes/cursor.h"
#include "ops/admin/changes/line_output.h"
#include "ops/admin/changes/slot_runs.h"

namespace skein::admin {
namespace {

// Encodes effects that are written as "SET a 1;DEL b".
std::string ChangeBody(std::string_view effects) {
  std::string body;
  for (const std::string_view effect : Split(effects, ";")) storage::AppendResp(Split(effect, " "), &body);
  return body;
}

class ChangeTest : public testing::Test {
 protected:
  static constexpr int kA = 15495, kB = 3300, kC = 7365;  // the slots of these keys

  // Reads a transaction with one part for each storage shard, and returns its line.
  std::string Line(const std::vector<std::string>& bodies, const Slots& followed = Slots().set()) {
    records_ = std::vector<LogRecord>(bodies.size());
    std::vector<const LogRecord*> parts;
    for (uint32_t log = 0; log < bodies.size(); ++log) {
      records_[log] = {
          log, {.lsn = 70, .time = 5}, SpooledBytes(ChangeBody(bodies[log])), {}, "0123456789abcdef00:1:0"};
      parts.push_back(&records_[log]);
    }
    EXPECT_TRUE(change_.Read({"shard", static_cast<uint32_t>(parts.size()), parts, &followed}).ok());
    std::string text;
    ChangeLines lines([&text](std::string_view bytes) {
      text += bytes;
      return absl::OkStatus();
    });
    EXPECT_TRUE(lines.OnChange(change_).ok() && lines.Flush().ok());
    return text;
  }
  std::string Spoiled(const Slots& stale) const { return RangesText(change_.Spoils(stale).value_or(Slots())); }

  std::vector<LogRecord> records_;
  CommittedChange change_;
};

TEST_F(ChangeTest, JoinsThePartsOfAFlushAndKeepsTheOrderOfEachSlot) {
  EXPECT_EQ(Line({"FLUSHALL;SADD b \xff \"\t", "SELECT 2;MOVE a 1;FLUSHALL"}),
            R"({"type":"change","id":"0123456789abcdef-0-70","time":5,"ops":[)"
            R"({"op":"move","db":2,"slot":15495,"key":"a","args":[],"to":{"db":1,"slot":15495,"key":"a"}},)"
            R"({"op":"flushall","slots":[[0,16383,1]],"args":[]},)"
            R"({"op":"sadd","db":0,"slot":3300,"key":"b","args":[{"base64":"/w=="},"\")"
            "\\u0009\"],\"event\":\"sadd\"}]}\n");
  Line({"SWAPDB 0 1;SWAPDB 0 1", "SWAPDB 0 1;SWAPDB 0 1"});
  EXPECT_EQ(change_.operations().size(), 2u);
}

TEST_F(ChangeTest, HasOnlyFollowedSlots) {
  const Slots followed = Slots().set(kA);
  EXPECT_EQ(Line({"DEL b;LIBDEL a;IDXSET 1 a;SELECT 32769;FLUSHDB"}, followed), "");
  EXPECT_THAT(Line({"FLUSHDB"}, followed), testing::HasSubstr(R"("db":0,"slots":[[15495,15495,1]])"));
  EXPECT_THAT(Line({"RENAME a b"}, followed), testing::HasSubstr(R"([{"op":"del","db":0,"slot":15495)"));
  EXPECT_THAT(Line({"RENAME b a"}, followed), testing::HasSubstr(R"([{"op":"changed","db":0,"slot":15495)"));
}

TEST_F(ChangeTest, AnUnknownValueSpoilsWhatIsMadeFromItsSlot) {
  Line({"SUNIONSTORE a b;SET c 1"});
  EXPECT_EQ(Spoiled(Slots().set(kA).set(kC)), "none");
  EXPECT_EQ(Spoiled(Slots().set(kB)), "15495");
  Line({"RENAME b c;DEL:changed b"});
  EXPECT_EQ(Spoiled({}), "3300 7365");
}

TEST(SelectedLogs, KeepThePositionsOfTheCompleteLog) {
  ShardLogs logs({100});
  const auto append = [&logs](storage::Lsn lsn, const std::string& body) {
    std::string header(storage::kRecordHeaderSize, '\0');
    storage::EncodeRecordHeaderUnsummed({.lsn = lsn, .body_size = body.size()}, header.data());
    EXPECT_TRUE(logs.AppendSelected(0, header + body).ok());
  };
  append(500, ChangeBody("SELECT:size/260 0;DEL a"));
  append(800, ChangeBody("DEL b"));
  logs.SealSelected(0, 2000);
  append(2500, ChangeBody("DEL c"));
  for (const storage::Lsn limit : {300, 500}) {
    EXPECT_EQ(*logs.Head(0, limit), nullptr);
    EXPECT_EQ(logs.lsn(0), limit);
  }
  for (const storage::Lsn end : {800, 860}) {
    ASSERT_NE(*logs.Head(0), nullptr);
    logs.Skip(0);
    EXPECT_EQ(logs.lsn(0), end);
    ASSERT_TRUE(logs.Trim().ok());
  }
  EXPECT_EQ(*logs.Head(0), nullptr);
  EXPECT_EQ(logs.lsn(0), 2000u);
  logs.SealSelected(0, 2560);
  EXPECT_EQ((*logs.Head(0))->body.view(), ChangeBody("DEL c"));
}

TEST(SlotRuns, AreShortAndExact) {
  EXPECT_EQ(SlotRunsText(SlotsOfLog(1, 4, {{0, 99}}).set(200)), "[[1,97,4],[200,200,1]]");
  std::mt19937 random(1);
  for (const int count : {0, 1, 2, 3, 50, 30000}) {
    Slots slots;
    for (int i = 0; i < count; ++i) slots.set(random() % kSlots);
    EXPECT_TRUE(ParseSlotRuns(SlotRunsText(slots)) == slots) << count;
  }
  for (const char* const wrong : {"[[1,2]]", "[[1,2,0]]", "[[1,16384,1]]"}) EXPECT_FALSE(ParseSlotRuns(wrong));
}

TEST(ChangeCursors, AreReadBackUnlessDamaged) {
  const ChangeCursor cursor{"cluster", true, Slots().set(7), {{"shard", "view"}}, "p/shard/00:1:0:70;"};
  const std::string text = cursor.Text();
  EXPECT_TRUE(*ChangeCursor::Parse(text + "\r\n") == cursor);
  for (size_t at = 0; at < text.size(); ++at) {
    std::string damaged = text;
    damaged[at] ^= 1;
    EXPECT_FALSE(ChangeCursor::Parse(damaged).ok() || ChangeCursor::Parse(text.substr(0, at)).ok()) << at;
  }
}

TEST(LineOutputs, CountALineOnceTheConsumerOfAPipeComesBackForMore) {
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  LineOutput output(ends[1]);
  ASSERT_TRUE(output.Write("one\ntwo\n").ok());
  for (const uint64_t delivered : {0, 4}) {
    EXPECT_EQ(*output.Delivered(), 0u);
    char line[4];
    ASSERT_EQ(read(ends[0], line, sizeof(line)), 4);
    EXPECT_EQ(*output.Delivered(), delivered);
  }
  EXPECT_TRUE(output.drained() && output.CheckOpen().ok());
  close(ends[0]);
  EXPECT_TRUE(absl::IsCancelled(output.CheckOpen()));
  close(ends[1]);
}

}  // namespace
}  // namespace skein::admin
