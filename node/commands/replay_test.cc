// The log alone makes the data again: random commands, then their records on an empty shard.
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {
namespace {

using storage::FakeLog;
using storage::Shard;
using storage::ShardOptions;

class Words {
 public:
  explicit Words(uint32_t seed) : random_(seed) {}

  size_t Below(size_t n) { return random_() % n; }
  std::string Key() { return "k" + std::to_string(Below(25)); }

  std::string Value() {
    switch (Below(6)) {
      case 0:
        return std::to_string(static_cast<int64_t>(random_()) - (1 << 30));
      case 1:
        return "";
      case 2:
        return std::string(Below(200), 'x');
      case 3:
        return std::string("\0\r\n", 3);
      default:
        return std::to_string(Below(100));
    }
  }

  std::vector<std::string> Command(int64_t now_ms) {
    static const char* const kTemplates[] = {
        "SET k v",         "SET k v PX t",   "SET k v KEEPTTL", "SET k v NX GET",  "SET k v XX EXAT s",
        "SETNX k v",       "PSETEX k t v",   "GETSET k v",      "GETDEL k",        "GETEX k PX t",
        "GETEX k PERSIST", "GETEX k PXAT 1", "MSET k v k v",    "MSETNX k v k v",  "APPEND k v",
        "SETRANGE k n v",  "INCR k",         "DECRBY k n",      "INCRBYFLOAT k f", "DEL k k",
        "UNLINK k",        "EXPIRE k 50",    "PEXPIRE k t",     "PEXPIRE k t GT",  "EXPIREAT k s LT",
        "PERSIST k",       "RENAME k k",     "RENAMENX k k",    "COPY k k",        "COPY k k DB d REPLACE",
        "MOVE k d",        "SWAPDB d d",     "GET k",           "MGET k k",        "TOUCH k k",
        "RANDOMKEY",       "FLUSHDB",        "FLUSHALL"};
    static const char* const kOnHashes[] = {"HSET k h v h v",
                                            "HSETNX k h v",
                                            "HINCRBY k h n",
                                            "HDEL k h h",
                                            "HMGET k h h",
                                            "HPEXPIRE k t FIELDS 2 h h",
                                            "HPEXPIRE k t LT FIELDS 1 h",
                                            "HEXPIREAT k s FIELDS 1 h",
                                            "HPERSIST k FIELDS 2 h h",
                                            "HSETEX k PX t FIELDS 2 h v h v",
                                            "HSETEX k KEEPTTL FIELDS 2 h v h v",
                                            "HGETEX k PX t FIELDS 1 h",
                                            "HGETDEL k FIELDS 1 h"};
    static const char* const kOnSets[] = {
        "SADD k h h h", "SADD k n n",  "SADD k v",          "SREM k h n",        "SPOP k",
        "SPOP k 2",     "SMOVE k k h", "SUNIONSTORE k k k", "SINTERSTORE k k k", "SDIFFSTORE k k k"};
    static const char* const kOnLists[] = {"RPUSH k h n v",
                                           "LPUSH k n",
                                           "RPUSHX k h h h h h h",
                                           "LPOP k",
                                           "RPOP k 2",
                                           "LMPOP 2 k k LEFT COUNT 3",
                                           "LMOVE k k LEFT RIGHT",
                                           "LMOVEM k k LEFT LEFT COUNT 3 OBO",
                                           "RPOPLPUSH k k",
                                           "LSET k 1 v",
                                           "LINSERT k BEFORE h v",
                                           "LREM k 2 h",
                                           "LREM k -1 h",
                                           "LTRIM k 1 -2",
                                           "LTRIM k -5 9"};
    static const char* const kOnSortedSets[] = {"ZADD k n h n h n h",
                                                "ZADD k GT CH n h n h",
                                                "ZINCRBY k n h",
                                                "ZREM k h h",
                                                "ZPOPMIN k 2",
                                                "ZPOPMAX k",
                                                "ZREMRANGEBYSCORE k -1 1",
                                                "ZREMRANGEBYRANK k 1 2",
                                                "ZRANGESTORE k k 0 3",
                                                "ZUNIONSTORE k 2 k k WEIGHTS 1 0.3",
                                                "ZINTERSTORE k 2 k k",
                                                "ZDIFFSTORE k 2 k k"};
    static const char* const kOnStreams[] = {"XADD k * h v",
                                             "XADD k n h v h v",
                                             "XADD k MAXLEN 2 * h v",
                                             "XADD k d h v",
                                             "XDEL k d d",
                                             "XTRIM k MINID ~ n",
                                             "XSETID k n ENTRIESADDED n",
                                             "XGROUP CREATE k g 0 MKSTREAM",
                                             "XGROUP SETID k g d",
                                             "XREADGROUP GROUP g h COUNT 2 STREAMS k >",
                                             "XREADGROUP GROUP g h STREAMS k 0",
                                             "XACK k g d n",
                                             "XCLAIM k g h d d d FORCE",
                                             "XAUTOCLAIM k g h d 0",
                                             "XGROUP DELCONSUMER k g h",
                                             "XNACK k g FAIL IDS 2 d n FORCE",
                                             "XTRIM k MAXLEN d ACKED"};
    static const char* const kOnBitsAndPositions[] = {"SETBIT k n 1",
                                                      "SETBIT k t 0",
                                                      "BITOP XOR k k k",
                                                      "BITOP NOT k k",
                                                      "BITFIELD k SET u8 n n INCRBY i13 t n",
                                                      "BITFIELD k OVERFLOW FAIL SET u2 t n",
                                                      "PFADD k v h n",
                                                      "PFCOUNT k",
                                                      "PFMERGE k k k",
                                                      "PFDEBUG TODENSE k",
                                                      "GEOADD k f f h d d h",
                                                      "GEORADIUS k f f n km STOREDIST k",
                                                      "GEOSEARCHSTORE k k FROMMEMBER h BYBOX n n km"};
    size_t which = Below(std::size(kTemplates));
    if (which >= std::size(kTemplates) - 2 && Below(20) != 0) which = 0;  // flushes are rare
    const size_t type = Below(9);
    std::vector<std::string> words = SplitWords(type < 2    ? kOnHashes[Below(std::size(kOnHashes))]
                                                : type == 2 ? kOnSets[Below(std::size(kOnSets))]
                                                : type == 3 ? kOnLists[Below(std::size(kOnLists))]
                                                : type == 4 ? kOnSortedSets[Below(std::size(kOnSortedSets))]
                                                : type == 5 ? kOnStreams[Below(std::size(kOnStreams))]
                                                : type == 6 ? kOnBitsAndPositions[Below(std::size(kOnBitsAndPositions))]
                                                            : kTemplates[which]);
    for (size_t i = 1; i < words.size(); ++i) {
      std::string& w = words[i];
      if (w == "k") {
        w = Key();
      } else if (w == "v") {
        w = Value();
      } else if (w == "t") {
        w = std::to_string(1 + Below(3000));
      } else if (w == "s") {
        w = std::to_string(now_ms / 1000 + static_cast<int64_t>(Below(5)));
      } else if (w == "n") {
        w = std::to_string(Below(300));
      } else if (w == "f") {
        w = "0." + std::to_string(Below(100));
      } else if (w == "h") {
        w = "f" + std::to_string(Below(6));
      } else if (w == "d") {
        w = std::to_string(Below(4));
      }
    }
    return words;
  }

 private:
  std::mt19937 random_;
};

TEST(Replay, L08_TheLogHoldsWhatWasExecuted) {
  for (uint32_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    Harness h;
    Shard replayed(ShardOptions{}, nullptr);
    Words words(seed);
    for (int i = 0; i < 5000; ++i) {
      h.db = static_cast<uint32_t>(words.Below(4));
      h.now_ms += static_cast<int64_t>(words.Below(100));
      h.Run(words.Command(h.now_ms));
      for (const FakeLog::Record& record : h.log(0).records) {
        ASSERT_TRUE(replayed.ApplyRecord(record.db, record.time, record.body).ok()) << record.body;
      }
      h.log(0).records.clear();
      if (i % 100 == 0) {
        ASSERT_EQ(storage::PictureOf(replayed), storage::PictureOf(h.shard(0))) << i;
      }
    }
    EXPECT_EQ(storage::PictureOf(replayed), storage::PictureOf(h.shard(0)));
  }
}

}  // namespace
}  // namespace skein::node
