// Seeded fuzzing of the commands on keys. Arguments follow the syntax of COMMAND DOCS, with options repeated and words
// out of place.
#include "node/api/confine.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "node/commands/docs/docs.h"
#include "node/commands/harness.h"
#include "node/commands/table.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {
namespace {

class CommandGenerator {
 public:
  using Strings = std::vector<std::string>;

  explicit CommandGenerator(uint32_t seed) : random_(seed) {}

  Strings Next(const CommandSpec& spec, const CommandDoc& doc) {
    words_.clear();
    type_ = Pick({"string", "list", "set", "zset", "hash", "stream", "none"});
    for (const ArgDoc& argument : doc.arguments) Add(argument);
    while (OneIn(3)) Add(doc.arguments[random_() % doc.arguments.size()]);
    if (!words_.empty() && OneIn(4)) {
      const std::string word = Pick(words_);
      words_[random_() % words_.size()] = word;
    }
    words_.insert(words_.begin(), spec.name);
    if (spec.parent != nullptr) words_.insert(words_.begin(), spec.parent);
    return words_;
  }

 private:
  bool OneIn(uint32_t n) { return random_() % n == 0; }
  std::string Pick(const Strings& from) { return from[random_() % from.size()]; }

  void Add(const ArgDoc& argument) {
    if (std::ranges::count(argument.flags, "optional") != 0 && OneIn(2)) return;
    if (!argument.token.empty()) words_.emplace_back(argument.token);
    AddValue(argument);
    if (std::ranges::count(argument.flags, "multiple") != 0 && OneIn(2)) AddValue(argument);
  }

  void AddValue(const ArgDoc& argument) {
    if (argument.type == "oneof") {
      Add(argument.arguments[random_() % argument.arguments.size()]);
    } else if (argument.type == "block") {
      for (const ArgDoc& part : argument.arguments) Add(part);
    } else if (argument.type == "key") {
      words_.push_back((OneIn(3) ? "{b}" : "{a}") + type_);
    } else if (argument.type == "pattern") {
      words_.push_back(Pick({"#", "{a}*", "{a}*->1", "{b}*", "store"}));
    } else if (argument.type != "pure-token") {
      words_.push_back(OneIn(4) ? Pick({"0", "-1", "+1", "02", "1x", "", "*"}) : Pick({"1", "2"}));
    }
  }

  std::mt19937 random_;
  Strings words_;
  std::string type_;
};

bool StoppedByGuard(const std::string& reply) { return reply == std::string("-") + kOutsideRoutedSlot + "\r\n"; }

void FillTwoSlots(Harness& h) {
  h.Run("FLUSHDB");
  for (const std::string tag : {"{a}", "{b}"}) {
    h.Run({"SET", tag + "string", "1"});
    h.Run({"RPUSH", tag + "list", "1", "2"});
    h.Run({"SADD", tag + "set", "1", "2"});
    h.Run({"ZADD", tag + "zset", "1", "1", "2", "2"});
    h.Run({"HSET", tag + "hash", "1", "1"});
    h.Run({"XADD", tag + "stream", "1", "1", "1"});
  }
  h.log(0).records.clear();
}

// Checks that each record is of the slot of the first key. Returns the commands that the guard had to stop.
std::set<std::string> FuzzKeyedCommands(bool checks_slots) {
  Harness h(1, /*cluster=*/true);
  h.checks_slots = checks_slots;
  CommandGenerator generator(1);
  std::set<std::string> stopped;
  std::vector<uint32_t> positions;
  for (const auto& [name, doc] : AllCommandDocs()) {
    const CommandSpec* const spec = FindCommandByName(name);
    if (spec == nullptr || spec->scope != Scope::kShard || spec->keys.empty() || RunsScript(*spec)) continue;
    const int rounds = (spec->flags & kFlagMovableKeys) != 0 ? 600 : 100;
    for (int round = 0; round < rounds; ++round) {
      if (round % 50 == 0) FillTwoSlots(h);
      const std::vector<std::string> words = generator.Next(*spec, doc);
      if (StoppedByGuard(h.Run(words))) {
        stopped.emplace(name);
        EXPECT_FALSE(checks_slots) << testing::PrintToString(words);
      }
      for (const auto& record : std::exchange(h.log(0).records, {})) {
        FindKeys(*spec, std::vector<std::string_view>(words.begin(), words.end()), &positions);
        EXPECT_EQ(record.slot, storage::KeySlot(words[positions.at(0)])) << testing::PrintToString(words);
      }
    }
  }
  return stopped;
}

TEST(Confine, RoutingKnowsEveryKeyThatACommandTouches) { EXPECT_TRUE(FuzzKeyedCommands(true).empty()); }

TEST(Confine, TheGuardHoldsWhenRoutingMissesAKey) {
  const std::set<std::string> stopped = FuzzKeyedCommands(false);
  for (const char* name : {"mget", "mset", "del", "rename", "copy", "sort", "sunionstore", "zunionstore", "xread"}) {
    EXPECT_TRUE(stopped.contains(name)) << name;
  }
}

TEST(Confine, SortIsRoutedByItsLastStore) {
  Harness h;
  for (const std::string options :
       {"STORE x STORE b", "BY store STORE b", "STORE store STORE b", "STORE b GET store"}) {
    EXPECT_EQ(h.Run("COMMAND GETKEYS SORT a " + options), "*2\r\n$1\r\na\r\n$1\r\nb\r\n") << options;
  }
}

TEST(Confine, GeoradiusIsRoutedByItsLastStore) {
  Harness h;
  for (const std::string options : {"STORE x STORE b", "STORE storedist STORE b", "STOREDIST store STOREDIST b ASC"}) {
    EXPECT_EQ(h.Run("COMMAND GETKEYS GEORADIUS a 0 0 1 m " + options), "*2\r\n$1\r\na\r\n$1\r\nb\r\n") << options;
  }
}

TEST(Confine, NothingIsStoredAfterARefusedRead) {
  Harness h(1, /*cluster=*/true);
  h.Run("RPUSH a {b}");
  h.Run("SET {a}x kept");
  EXPECT_TRUE(StoppedByGuard(h.Run("SORT a ALPHA GET *{a} STORE {a}x")));
  EXPECT_EQ(h.Run("GET {a}x"), "$4\r\nkept\r\n");
}

}  // namespace
}  // namespace skein::node
