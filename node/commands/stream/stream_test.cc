// Streams: their effects, and seeded commands against a plain map. Part of the binary effects_test.
#include <cstdint>
#include <iterator>
#include <map>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {
namespace {

std::string Bulk(const std::string& text) { return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n"; }
std::string Integer(size_t number) { return ":" + std::to_string(number) + "\r\n"; }

// An effect as Harness::TakeLog shows it.
std::string Logged(std::string_view line) {
  std::string text = "*" + std::to_string(SplitWords(line).size()) + "\r\n";
  for (const std::string& word : SplitWords(line)) text += Bulk(word);
  return Escape(text);
}

std::string Dump(Harness& h, const std::string& key) {
  const std::string reply = h.Run("DUMP " + key);
  const size_t begin = reply.find('\n') + 1;
  return reply.substr(begin, reply.size() - begin - 2);
}

TEST(Streams, LogWhatWasDecided) {
  Harness h;
  h.now_ms = 50;
  h.Run("XADD s * f v");
  EXPECT_EQ(h.TakeLog(), Logged("XADD s 50-0 f v"));
  h.now_ms = 40;
  h.Run("XADD s MINID 50-1 * f w");
  EXPECT_EQ(h.TakeLog(), Logged("XADD s 50-1 f w") + Logged("XTRIM s MAXLEN 1"));
  for (const char* idle : {"XTRIM s MAXLEN 1", "XDEL s 7", "XADD t NOMKSTREAM * f v", "XADD s 1 f v"}) h.Run(idle);
  EXPECT_EQ(h.TakeLog(), "");
  h.Run("XDEL s 50-1 3 50-1");
  EXPECT_EQ(h.TakeLog(), Logged("XDEL s 50-1"));
  EXPECT_EQ(h.Run("XSETID s 9"), "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id\r\n");
  h.Run("XSETID s 60");
  EXPECT_EQ(h.TakeLog(), Logged("XSETID s 60-0 ENTRIESADDED 2 MAXDELETEDID 50-1"));
  EXPECT_EQ(h.TakeEvents(), "xadd s, xadd s, xtrim s, xdel s, xsetid s");
}

TEST(Streams, NeedLevelTwo) {
  Harness h;
  h.Run("XADD s 1 f v");
  ASSERT_EQ(h.Run({"RESTORE", "t", "0", Dump(h, "s")}), "+OK\r\n");
  for (const auto& record : h.log(0).records) EXPECT_EQ(record.level, 2);
}

TEST(Streams, ApproximateTrimsGoByNodes) {
  Harness h;
  for (int i = 0; i < 450; ++i) h.Run("XADD s * f v");
  EXPECT_EQ(h.Run("XTRIM s MAXLEN ~ 351"), Integer(0));
  EXPECT_EQ(h.Run("XTRIM s MAXLEN ~ 0 LIMIT 199"), Integer(100));
  EXPECT_EQ(h.Run("XTRIM s MAXLEN ~ 60"), Integer(200));
  h.config.stream_node_max_entries = 7;
  EXPECT_EQ(h.Run("XTRIM s MAXLEN ~ 130"), Integer(14));
  EXPECT_EQ(h.Run("XTRIM s MAXLEN ~ 0"), Integer(136));
  for (int i = 0; i < 5; ++i) h.Run("XADD s MAXLEN ~ 2 * f " + std::string(5000, 'v'));
  EXPECT_EQ(h.Run("XLEN s"), Integer(2)) << "a large entry is a node";
}

// Values by a number that stands for the id.
using Model = std::map<uint64_t, std::string>;

std::string IdOf(uint64_t number) { return std::to_string(number / 4) + "-" + std::to_string(number % 4); }
std::string FieldOf(uint64_t number) { return number % 7 == 0 ? "12" : "field"; }

template <typename Iterator>
std::string RangeOf(Iterator at, Iterator end, size_t most = SIZE_MAX) {
  std::string entries;
  size_t count = 0;
  for (; at != end && count < most; ++at, ++count) {
    entries += "*2\r\n" + Bulk(IdOf(at->first)) + "*2\r\n" + Bulk(FieldOf(at->first)) + Bulk(at->second);
  }
  return "*" + std::to_string(count) + "\r\n" + entries;
}

void RandomStep(Harness& h, std::mt19937& random, uint64_t step, Model& model) {
  const uint64_t some = random() % (step + 3);
  const uint64_t choice = random() % 1000;
  if (choice < 650) {
    model[step] = std::string(random() % (choice < 10 ? 6000 : 90), static_cast<char>('0' + step % 20));
    EXPECT_EQ(h.Run({"XADD", "s", IdOf(step), FieldOf(step), model[step]}), Bulk(IdOf(step)));
  } else if (choice < 850) {
    EXPECT_EQ(h.Run("XDEL s " + IdOf(some) + " " + IdOf(some + 1)), Integer(model.erase(some) + model.erase(some + 1)));
  } else if (choice < 852) {
    const size_t gone = std::erase_if(model, [some](const auto& entry) { return entry.first < some / 2; });
    EXPECT_EQ(h.Run("XTRIM s MINID " + IdOf(some / 2)), Integer(gone));
  } else {
    const auto after = model.upper_bound(some);
    EXPECT_EQ(h.Run("XRANGE s (" + IdOf(some) + " + COUNT 20"), RangeOf(after, model.end(), 20));
    EXPECT_EQ(h.Run("XREVRANGE s " + IdOf(some) + " - COUNT 20"),
              RangeOf(std::reverse_iterator(after), model.rend(), 20));
  }
}

TEST(Streams, FollowAModelAndLeaveTheirCopiesAlone) {
  for (uint32_t seed = 1; seed <= 3; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Harness h;
    Model model, copied;
    for (uint64_t step = 1; step <= 8000 && !HasFailure(); ++step) {
      RandomStep(h, random, step, model);
      if (step % 1000 != 0) continue;
      EXPECT_EQ(h.Run("XRANGE copy - +"), RangeOf(copied.begin(), copied.end()));
      h.Run("COPY s copy REPLACE");
      copied = model;
      h.Run({"RESTORE", "restored", "0", Dump(h, "s"), "REPLACE"});
      EXPECT_EQ(h.Run("XINFO STREAM restored FULL COUNT 0"), h.Run("XINFO STREAM s FULL COUNT 0"));
    }
    storage::Shard replayed(storage::ShardOptions{}, nullptr);
    for (const auto& record : h.log(0).records) {
      ASSERT_TRUE(replayed.ApplyRecord(record.db, record.time, record.body).ok());
    }
    EXPECT_EQ(storage::PictureOf(replayed), storage::PictureOf(h.shard(0)));
  }
}

}  // namespace
}  // namespace skein::node
