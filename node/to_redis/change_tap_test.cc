// The commands for effects that differ from them. tests/e2e/replication/test_redis_replicas.py has real replicas apply
// them.
#include "node/to_redis/change_tap.h"

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "storage/log/record.h"
#include "storage/shard/shard.h"

namespace skein::node {
namespace {

class Tap : public testing::Test {
 protected:
  void Listen(int version, bool only_shard = true) {
    const auto joiner = std::make_shared<UnitJoiner>(queue_, only_shard ? 1 : 2, [] { return UnitJoiner::Hosts(); });
    shard_.effect_log().AddListener(
        std::make_unique<ChangeTap>(joiner, Dialect{.replica = true, .version = version}, &shard_));
  }
  // Applies one record of effects, and returns the commands or the error. Both are separated by "; ".
  std::string Apply(const std::string& effects) {
    std::string body;
    for (const std::string& effect : std::vector<std::string>(absl::StrSplit(effects, "; "))) {
      const std::vector<std::string> words = absl::StrSplit(effect, ' ');
      storage::AppendResp({words.begin(), words.end()}, &body);
    }
    EXPECT_TRUE(shard_.ApplyRecord(0, 1000, body).ok());
    const absl::StatusOr<std::string> sent = queue_->Take();
    if (!sent.ok()) return std::string(sent.status().message());
    std::string text;
    std::vector<std::string_view> words;
    for (std::string_view rest = *sent; storage::TakeResp(&rest, &words);) {
      if (words[0] == "RESTORE") words[3] = "payload";
      for (size_t i = 0; i < words.size(); ++i) text.append(i != 0 ? " " : text.empty() ? "" : "; ").append(words[i]);
    }
    return text;
  }

  const std::shared_ptr<SyncQueue> queue_ = std::make_shared<SyncQueue>(OutputLimit());
  storage::Shard shard_{{}, nullptr};
};

TEST_F(Tap, AnInsertNamesAPivotThatComesFirstOrSendsTheList) {
  Apply("RPUSH l a b a b a; PEXPIREAT l 5000");
  Listen(10);
  EXPECT_EQ(Apply("LINSERT l 2 x"), "SELECT 0; LINSERT l AFTER b x");
  EXPECT_EQ(Apply("LINSERT l 1 y"), "LINSERT l BEFORE b y");
  EXPECT_EQ(Apply("LINSERT l 7 z"), "RPUSH l z");
  EXPECT_EQ(Apply("LINSERT l 6 w; RENAME l m"), "MULTI; RESTORE l 5000 payload REPLACE ABSTTL; RENAME l m; EXEC");
}

TEST_F(Tap, ALaterRecordDoesNotJoinSealedOnes) {
  ChangeText record;
  record.Add(0, {"DEL", "a"});
  queue_->Push(record);
  EXPECT_EQ(queue_->Seal({}), 1u);
  Listen(10);
  EXPECT_EQ(Apply("SET b 1"), "SELECT 0; DEL a");
}

TEST_F(Tap, AFieldKeepsItsTtl) {
  Apply("HSET h a 1 b 1; HPEXPIREAT h 5000 a");
  Listen(12);
  EXPECT_EQ(Apply("HSETKEEP h a 2 b 2"), "SELECT 0; MULTI; HSET h a 2 b 2; HPEXPIREAT h 5000 FIELDS 1 a; EXEC");
}

TEST_F(Tap, PendingEntriesThatTheStreamLacksSendItOnce) {
  Apply("XADD s 5-0 f v; XGCREATE s g 0-0 0");
  Listen(10);
  EXPECT_EQ(Apply("XGCONSUMER s g c 1 1 2-0 1 1; XGCONSUMER s g c 1 1 3-0 1 1"),
            "SELECT 0; RESTORE s 0 payload REPLACE ABSTTL");
}

TEST_F(Tap, AFlushOfOneShardAmongSeveralNamesItsKeys) {
  Apply("SET a 1; SELECT 2; SET b 1");
  Listen(10, /*only_shard=*/false);
  EXPECT_EQ(Apply("FLUSHALL"), "SELECT 0; MULTI; UNLINK a; SELECT 2; UNLINK b; EXEC");
  EXPECT_EQ(Apply("SET a 1"), "SELECT 0; SET a 1");
}

TEST_F(Tap, IndexDefinitionsAreNotSent) {
  Listen(10);
  EXPECT_EQ(Apply("IDXSET 1 a; IDXSET 1 b; IDXDEL a; SET k 1"), "SELECT 0; SET k 1");
  EXPECT_EQ(Apply("IDXCLEAR; FLUSHALL"), "FLUSHALL");
}

TEST_F(Tap, AWholeDatabaseIsSentWithItsNumber) {
  Apply("SELECT 2; SET other 1");
  Listen(10, /*only_shard=*/false);
  EXPECT_EQ(Apply("SELECT 32769; SET a 1"), "SELECT 1; SET a 1");
  EXPECT_EQ(Apply("SELECT 32769; COPY a b DB 32769 REPLACE; DEL a"), "MULTI; COPY a b DB 1 REPLACE; DEL a; EXEC");
  EXPECT_EQ(Apply("SELECT 32769; FLUSHDB; SET c 1"), "MULTI; UNLINK b; SET c 1; EXEC");
  EXPECT_EQ(Apply("FLUSHALL"), "MULTI; UNLINK c; SELECT 2; UNLINK other; EXEC");
  EXPECT_EQ(queue_->highest_db(), 2u);
}

TEST_F(Tap, NothingOfARecordIsSentIfTheReplicaLacksAFeature) {
  Listen(10);
  EXPECT_TRUE(Apply("HSET h\n a 1; HPEXPIREAT h\n 5000 a").starts_with("the replica cannot hold key 'h\\n': hash"));
  EXPECT_EQ(queue_->pushed(), 0u);
}

TEST_F(Tap, KeysThatAreLoadedWithoutEffectsEndTheQueue) {
  Listen(14);
  shard_.LoadItem({.key = "k", .string = "v"});
  EXPECT_EQ(Apply("SET a 1"), "this node has replaced its data");
}

}  // namespace
}  // namespace skein::node
