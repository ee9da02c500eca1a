// Consumer groups: their effects, their times, and seeded commands against plain maps.
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "storage/shard/digest.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/snapshot_testing.h"

namespace skein::node {
namespace {

// The strings and numbers of RESP text, separated by spaces.
std::string Flat(std::string_view resp) {
  std::string flat;
  for (size_t end; (end = resp.find("\r\n")) != std::string_view::npos; resp.remove_prefix(end + 2)) {
    std::string_view line = resp.substr(0, end);
    if (line == "$-1" || line == "*-1") line = "nil";
    if (line.starts_with('*') || line.starts_with('$')) continue;
    flat.append(flat.empty() ? "" : " ").append(line.substr(line.starts_with(':') ? 1 : 0));
  }
  return flat;
}

class ConsumerGroups : public testing::Test {
 protected:
  std::string Ask(std::string_view line) { return Flat(h_.Run(line)); }
  // The effects that a command logs.
  std::string Effects(std::string_view line) {
    const size_t before = h_.log(0).records.size();
    h_.Run(line);
    return h_.log(0).records.size() == before ? "" : Flat(h_.log(0).records.back().body);
  }
  std::string Payload(const std::string& key) {
    const std::string reply = h_.Run("DUMP " + key);
    const size_t begin = reply.find('\n') + 1;
    return reply.substr(begin, reply.size() - begin - 2);
  }
  void AddEntries(int count) {
    for (int i = 1; i <= count; ++i) h_.Run(fmt::format("XADD s {} f v", i));
  }
  void ExpectReplayEqual() {
    storage::Shard replayed(storage::ShardOptions{}, nullptr);
    for (const auto& record : h_.log(0).records) {
      ASSERT_TRUE(replayed.ApplyRecord(record.db, record.time, record.body).ok());
    }
    EXPECT_EQ(storage::PictureOf(replayed), storage::PictureOf(h_.shard(0)));
    EXPECT_EQ(storage::DigestOf(replayed).Hex(), storage::DigestOf(h_.shard(0)).Hex());
    EXPECT_EQ(replayed.entry_bytes(), h_.shard(0).entry_bytes());
  }

  Harness h_;
};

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
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMIDS s 6-0 4-0");
  EXPECT_NE(Ask("XINFO STREAM s").find("max-deleted-entry-id 2-0"), std::string::npos);
  EXPECT_EQ(Effects("XADD s DELREF MAXLEN 4 10 f v"), "XADD s 10-0 f v XACK s g 5-0 XTRIM s MAXLEN 4");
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
  EXPECT_EQ(Effects("XTRIM s MAXLEN 994 ACKED"), "XTRIMIDS s 701-0 599-0 258-0 257-0 256-0");
  EXPECT_EQ(Effects("XTRIM s MAXLEN 0 ACKED"), "XTRIMIDS s 900-0 800-0");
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
    more = h_.shard(0).ExpireSome(32).more_due;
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
    EXPECT_EQ(h_.shard(0).NeedsNewestLevel(), needs) << command;
  }
}

TEST_F(ConsumerGroups, NeedLevelThree) {
  AddEntries(2);
  h_.Run("XGROUP CREATE s g 0");
  EXPECT_EQ(h_.log(0).records.back().level, 3);
  h_.Run("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
  h_.Run({"RESTORE", "t", "0", Payload("s")});
  EXPECT_EQ(h_.log(0).records.back().level, 3);
  h_.shard(0).set_level(2);
  for (const char* write :
       {"XGROUP CREATE s h 0", "XGROUP SETID s g 0", "XGROUP DESTROY s g", "XACK s g 1", "XGROUP CREATECONSUMER s g b",
        "XGROUP DELCONSUMER s g a", "XCLAIM s g b 0 1", "XREADGROUP GROUP g a STREAMS s >", "XAUTOCLAIM s g b 0 0",
        "XNACK s g FAIL IDS 1 1", "XACKDEL s g IDS 1 1", "XDELEX s DELREF IDS 1 1", "XTRIM s MAXLEN 0 ACKED",
        "XADD s DELREF MAXLEN 0 3 f v", "XADD s IDMP p i * f v", "XCFGSET s IDMP-MAXSIZE 5"}) {
    EXPECT_TRUE(h_.Run(write).starts_with("-ERR a replica")) << write;
  }
  EXPECT_TRUE(h_.Run({"RESTORE", "u", "0", Payload("s")}).starts_with("-ERR a replica"));
  EXPECT_EQ(Effects("XADD s 3 f v"), "XADD s 3-0 f v");
}

TEST_F(ConsumerGroups, MalformedEffectsAreRefused) {
  for (const char* effect :
       {"XGCREATE s g 1 0", "XGCREATE s g 1-0 -2", "XGSETID s g 1-0 x", "XGCONSUMER s g c x 0",
        "XGCONSUMER s g c 0 0 1-0 5", "XGCONSUMER s g c 0 0 1-0 5 x", "XGREAD s g c x 1-0 0", "XGREAD s g c 0 1-0 0 x",
        "XGRELEASE s g 1-0 1 2-0", "XGRELEASE s g 1-0 x", "XTRIMIDS s 1", "XACK s g x", "XACK s g",
        "XIDMPSET s 0 1 0 0", "XIDMPSET s 1 10001 0 0", "XIDMPADD s p i 1", "XIDMPEXPIRE s 1 -1"}) {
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
  EXPECT_NEAR(static_cast<double>(h_.shard(0).entry_bytes() - plain) / 10000, 60, 4) << "bytes a pending entry";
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
  const storage::Contents before = storage::ContentsOf(h_.shard(0));
  const auto sink = std::make_shared<storage::ThreadSink>();
  ASSERT_TRUE(h_.shard(0).BeginSnapshot({std::make_shared<storage::SnapshotBudget>(1u << 24, nullptr), sink}).ok());
  for (const char* change : {"XACK s g 5", "XAUTOCLAIM s g b 0 900", "XREADGROUP GROUP g c STREAMS s >",
                             "XGROUP DELCONSUMER s g a", "XGROUP CREATE s h $"}) {
    h_.Run(change);
  }
  while (h_.shard(0).StepSnapshot(1) != storage::SnapshotStep::kDone) {
  }
  EXPECT_TRUE(sink->Join().contents() == before);
  EXPECT_FALSE(storage::ContentsOf(h_.shard(0)) == before);
}

// One group of a stream whose IDs are whole numbers. Each method returns the expected reply, as Flat gives it.
class GroupModel {
 public:
  std::string Add() { return IdText(*entries_.insert(++last_added_).first); }
  std::string Delete(uint64_t id) { return std::to_string(entries_.erase(id)); }
  std::string Acknowledge(uint64_t id) { return std::to_string(pending_.erase(id) + pending_.erase(id + 1)); }
  std::string SetId(uint64_t id) {
    last_delivered_ = id;
    return "+OK";
  }
  std::string ReadNew(const std::string& consumer, size_t count, int64_t now) {
    const std::string reply = Deliver(consumer, count, now, "");
    return reply.empty() ? "nil" : "s" + reply;
  }
  std::string ReadHistory(const std::string& consumer, uint64_t after, size_t count, int64_t now) {
    std::string reply = "s";
    for (auto at = pending_.upper_bound(after); at != pending_.end() && count > 0; ++at) {
      if (at->second.consumer != consumer) continue;
      --count;
      if (entries_.contains(at->first)) at->second = {consumer, now, at->second.count + 1};
      reply += " " + IdText(at->first) + (entries_.contains(at->first) ? " f v" : " nil");
    }
    return reply;
  }
  std::string Claim(const std::string& consumer, uint64_t id, int64_t min_idle, int64_t now) {
    if (!entries_.contains(id)) pending_.erase(id);
    const auto at = pending_.find(id);
    if (at == pending_.end() || now - at->second.time < min_idle) return "";
    at->second = {consumer, now, at->second.count + 1};
    return IdText(id) + " f v";
  }
  // XREADGROUP CLAIM.
  std::string ReadIdle(const std::string& consumer, size_t count, int64_t min_idle, int64_t now) {
    std::set<std::pair<int64_t, uint64_t>> idle;
    for (const auto& [id, one] : pending_) {
      if (entries_.contains(id) && now - one.time >= min_idle) idle.emplace(one.time, id);
    }
    std::string reply;
    for (auto at = idle.begin(); at != idle.end() && count > 0; ++at, --count) {
      Delivered& one = pending_[at->second];
      reply += fmt::format(" {} f v {} {}", IdText(at->second), now - one.time, one.count);
      one = {consumer, now, one.count + 1};
    }
    reply += Deliver(consumer, count, now, " 0 0");
    return reply.empty() ? "nil" : "s" + reply;
  }
  std::string DeleteConsumer(const std::string& consumer) {
    return std::to_string(std::erase_if(pending_, [&](const auto& one) { return one.second.consumer == consumer; }));
  }
  // Of all consumers if `consumer` is empty.
  std::string Pending(const std::string& consumer, int64_t now, int64_t min_idle = 0) const {
    std::string reply;
    for (const auto& [id, one] : pending_) {
      if ((!consumer.empty() && one.consumer != consumer) || now - one.time < min_idle) continue;
      reply +=
          fmt::format("{}{} {} {} {}", reply.empty() ? "" : " ", IdText(id), one.consumer, now - one.time, one.count);
    }
    return reply;
  }
  uint64_t last_added() const { return last_added_; }

 private:
  struct Delivered {
    std::string consumer;
    int64_t time, count;
  };
  static std::string IdText(uint64_t id) { return std::to_string(id) + "-0"; }
  std::string Deliver(const std::string& consumer, size_t count, int64_t now, const char* suffix) {
    std::string reply;
    for (auto at = entries_.upper_bound(last_delivered_); at != entries_.end() && count-- > 0; ++at) {
      pending_[last_delivered_ = *at] = {consumer, now, 1};
      reply += " " + IdText(*at) + " f v" + suffix;
    }
    return reply;
  }

  std::set<uint64_t> entries_;
  std::map<uint64_t, Delivered> pending_;
  uint64_t last_added_ = 0, last_delivered_ = 0;
};

// A command, and the reply that the model expects.
std::pair<std::string, std::string> RandomGroupCommand(std::mt19937& random, GroupModel& model, int64_t now) {
  const std::string who = "c" + std::to_string(random() % (random() % 2 == 0 ? 3 : 80));
  const uint64_t id = random() % (model.last_added() + 2), choice = random() % 1000;
  const size_t count = 1 + random() % 30;
  if (choice < 450) {
    const std::string added = model.Add();
    return {"XADD s " + added + " f v", added};
  }
  if (choice < 480) return {fmt::format("XDEL s {}", id), model.Delete(id)};
  if (choice < 620) return {fmt::format("XACK s g {} {}", id, id + 1), model.Acknowledge(id)};
  const std::string read = fmt::format("XREADGROUP GROUP g {} COUNT {} STREAMS s ", who, count);
  if (choice < 720) return {read + ">", model.ReadNew(who, count, now)};
  if (choice < 780) return {read + std::to_string(id), model.ReadHistory(who, id, count, now)};
  if (choice < 800) {
    return {fmt::format("XREADGROUP GROUP g {} COUNT {} CLAIM {} STREAMS s >", who, count, id),
            model.ReadIdle(who, count, static_cast<int64_t>(id), now)};
  }
  if (choice < 980) return {fmt::format("XCLAIM s g {} 500 {}", who, id), model.Claim(who, id, 500, now)};
  if (choice < 982) return {fmt::format("XGROUP SETID s g {}", id), model.SetId(id)};
  if (choice < 988) return {"XGROUP DELCONSUMER s g " + who, model.DeleteConsumer(who)};
  if (choice < 994) return {"XPENDING s g IDLE 300 - + 99999 " + who, model.Pending(who, now, 300)};
  return {"XPENDING s g - + 99999 " + who, model.Pending(who, now)};
}

class ConsumerGroupsModel : public ConsumerGroups, public testing::WithParamInterface<uint32_t> {};

TEST_P(ConsumerGroupsModel, FollowsAModelAndLeavesCopiesAlone) {
  std::mt19937 random(GetParam());
  GroupModel model;
  h_.Run("XGROUP CREATE s g 0 MKSTREAM");
  std::string copied = Ask("XINFO STREAM copy FULL COUNT 0");
  for (int step = 1; step <= 8000; ++step) {
    const auto [command, expected] = RandomGroupCommand(random, model, ++h_.now_ms);
    ASSERT_EQ(Ask(command), expected) << command;
    if (step % 1000 != 0) continue;
    ASSERT_EQ(Ask("XPENDING s g - + 99999"), model.Pending("", h_.now_ms));
    ASSERT_EQ(Ask("XINFO STREAM copy FULL COUNT 0"), copied);
    h_.Run("COPY s new");
    h_.Run("RENAME new copy");
    copied = Ask("XINFO STREAM s FULL COUNT 0");
    h_.Run({"RESTORE", "restored", "0", Payload("s"), "REPLACE"});
    ASSERT_EQ(Ask("XINFO STREAM restored FULL COUNT 0"), copied);
  }
  ExpectReplayEqual();
}

INSTANTIATE_TEST_SUITE_P(Seeds, ConsumerGroupsModel, testing::Values(1, 2));

}  // namespace
}  // namespace skein::node
