// A large result is logged as a formula, from which a replica computes the same value.
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "storage/log/effect.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {
namespace {

class Formulas : public testing::Test {
 protected:
  // Gives "s0" to "s2" sets, and likewise "z" sorted sets, "l" lists of numbers, "b" bitmaps and "h" HyperLogLogs.
  void SetUp() override {
    for (const std::string number : {"0", "1", "2"}) {
      std::vector<std::string> set{"SADD", "s" + number}, sorted{"ZADD", "z" + number}, list{"RPUSH", "l" + number};
      std::string bits;
      for (int i = 0; i < 200; ++i) {
        set.push_back("member " + std::to_string(Below(400)));
        sorted.insert(sorted.end(), {"0." + std::to_string(Below(1000)), set.back()});
        list.push_back(std::to_string(Below(100)) + (Below(2) == 0 ? ".0" : ""));
        bits.append(1 + Below(20), static_cast<char>(Below(256)));
      }
      for (const auto& command : {set, sorted, list, {"SET", "b" + number, bits}}) h_.Run(command);
      set[0] = "PFADD";
      set[1] = "h" + number;
      h_.Run(set);
    }
    h_.Run("PFDEBUG TODENSE h0");
    Replicate();
  }

  size_t Below(size_t n) { return random_() % n; }

  // Applies the new records to the replica, and returns their text.
  std::string Replicate() {
    std::string text;
    for (const storage::FakeLog::Record& record : h_.log(0).records) {
      EXPECT_TRUE(replica_.ApplyRecord(record.db, record.time, record.body).ok()) << Escape(record.body);
      text += record.body;
    }
    h_.log(0).records.clear();
    return text;
  }
  bool ReplicaIsEqual() { return storage::PictureOf(replica_) == storage::PictureOf(h_.shard(0)); }
  // The size of the command's record.
  size_t Logged(std::string_view command) {
    EXPECT_FALSE(h_.Run(command).starts_with("-")) << command;
    const size_t size = Replicate().size();
    EXPECT_TRUE(ReplicaIsEqual()) << command;
    return size;
  }

  std::mt19937 random_{1};
  Harness h_;
  storage::Shard replica_{{}, nullptr};
};

constexpr size_t kMaxFormulaBytes = 200;
constexpr std::string_view kFormulaCommands[] = {
    "SUNIONSTORE to s0 s1 none",
    "SINTERSTORE to s0 s1",
    "SDIFFSTORE to s0 none s1",
    "SUNIONSTORE s1 s0 s1",
    "ZUNIONSTORE to 4 z0 z1 s2 z2 WEIGHTS 0.1 -3 1e-3 7",
    "ZUNIONSTORE to 2 z0 z1 WEIGHTS inf -inf",
    "ZINTERSTORE to 2 z0 z1 AGGREGATE min",
    "ZUNIONSTORE z1 2 z0 z1 AGGREGATE count",
    "ZDIFFSTORE to 2 z0 s1",
    "ZRANGESTORE to z0 0.9 (0.2 BYSCORE REV LIMIT 3 80",
    "BITOP not to b0",
    "BITOP ONE b1 b0 b1 none b2",
    "PFMERGE h1 h0 none h2",
    "SORT l0 STORE to",
    "SORT l0 DESC LIMIT 5 190 STORE to",
    "SORT z0 ALPHA DESC STORE to",
    "SORT s0 BY nosort LIMIT 10 100 STORE to",
};

TEST_F(Formulas, TakeAFewBytesAndGiveTheSameValue) {
  for (const std::string_view command : kFormulaCommands) {
    for (const std::string key : {"to", "s0", "z0", "l0", "b0", "h0", "h1"}) h_.Run("EXPIRE " + key + " 100");
    Replicate();
    EXPECT_LT(Logged(command), kMaxFormulaBytes) << command;
  }
  EXPECT_EQ(h_.shard(0).effect_log().highest_level(), storage::kFormulaLevel);
  EXPECT_EQ(replica_.effect_log().highest_level(), storage::kFormulaLevel);
}

// As during CLIENT PAUSE or a failover.
TEST_F(Formulas, NeverReadAKeyThatHasExpiredButIsNotDeleted) {
  for (const std::string key : {"s1", "z1", "b1", "h1", "h2"}) h_.Run("PEXPIRE " + key + " 1");
  h_.shard(0).expiration().set_enabled(false);
  h_.now_ms += 10;
  for (const std::string_view command : kFormulaCommands) Logged(command);
}

TEST_F(Formulas, GiveTheSameValuesInAnyOrder) {
  for (int i = 0; i < 60; ++i) {
    const std::string key = std::string(1, "szlbh"[Below(5)]) + std::to_string(Below(3));
    if (Below(8) == 0) h_.Run("PEXPIRE " + key + " " + std::to_string(1 + Below(20)));
    ++h_.now_ms;
    Logged(kFormulaCommands[Below(std::size(kFormulaCommands))]);
  }
}

TEST_F(Formulas, MalformedOnesAreRefused) {
  for (const char* const effect :
       {"SUNIONSTORE to", "ZUNIONSTORE to 0 z0", "ZUNIONSTORE to 2 z0", "ZINTERSTORE to 1 z0 WEIGHTS nan",
        "ZINTERSTORE to 2 z0 z1 WEIGHTS 1", "ZUNIONSTORE to 1 z0 AGGREGATE AVG", "ZRANGESTORE to z0 3 2",
        "BITSTORE to NOT b0 b1", "BITSTORE to NAND b0", "SORTSTORE to l0 LIMIT -1 5 ASC",
        "SORTSTORE to l0 LIMIT 0 5 UP", "SORTSTORE to l0 LIMIT 0 5 ASC BY"}) {
    const std::vector<std::string> words = SplitWords(effect);
    std::string body = "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string& word : words) body += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
    EXPECT_TRUE(absl::IsDataLoss(replica_.ApplyRecord(0, h_.now_ms, body))) << effect;
  }
  EXPECT_TRUE(ReplicaIsEqual());
}

}  // namespace
}  // namespace skein::node
