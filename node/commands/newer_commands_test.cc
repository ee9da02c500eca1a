// The commands and options of Redis 8.10. The recorded replies in testdata/ are those of 8.8, which lacks them, so the
// expected results here follow the documentation of Redis.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "node/commands/harness.h"

namespace skein::node {
namespace {

class NewerCommands : public testing::Test {
 protected:
  // The bulk strings of the reply, joined by spaces, without the field "f" and the value "v" of stream entries.
  std::string Strings(const std::string& command) {
    std::string reply = h_.Run(command);
    if (reply.starts_with('-')) return reply;
    std::string text;
    for (size_t at = reply.find('$'); at != std::string::npos; at = reply.find('$', at)) {
      at = reply.find('\n', at) + 1;
      const std::string word = reply.substr(at, reply.find('\r', at) - at);
      if (word != "f" && word != "v") text.append(text.empty() ? "" : " ").append(word);
    }
    return text;
  }
  void RunAll(const std::vector<std::string>& commands) {
    for (const std::string& command : commands) EXPECT_FALSE(h_.Run(command).starts_with('-')) << command;
  }
  // Each entry takes 31 bytes in a reply.
  void AddStreams() {
    for (const std::string key : {"a", "b"}) {
      for (const char* id : {" 1", " 2", " 3"}) h_.Run("XADD " + key + id + " f v");
      h_.Run("XGROUP CREATE " + key + " g 0");
    }
  }

  Harness h_;
};

TEST_F(NewerCommands, LmovemRepliesInTheOrderOfTheDestination) {
  const struct {
    std::string how, reply, source, destination, same_key;
  } cases[] = {
      {"LEFT LEFT COUNT 2 OBO", "b 1", "c", "b 1 x", "b 1 c"},
      {"LEFT LEFT COUNT 2 BULK", "1 b", "c", "1 b x", "1 b c"},
      {"LEFT RIGHT COUNT 2 OBO", "1 b", "c", "x 1 b", "c 1 b"},
      {"LEFT RIGHT COUNT 2 BULK", "1 b", "c", "x 1 b", "c 1 b"},
      {"RIGHT LEFT COUNT 2 OBO", "b c", "1", "b c x", "b c 1"},
      {"RIGHT LEFT COUNT 2 BULK", "b c", "1", "b c x", "b c 1"},
      {"RIGHT RIGHT EXACTLY 2 OBO", "c b", "1", "x c b", "1 c b"},
      {"RIGHT RIGHT EXACTLY 2 BULK", "b c", "1", "x b c", "1 b c"},
      {"LEFT LEFT COUNT 9 OBO", "c b 1", "", "c b 1 x", "c b 1"},
      {"RIGHT RIGHT EXACTLY 3 OBO", "c b 1", "", "x c b 1", "c b 1"},
      {"LEFT RIGHT COUNT 9 BULK", "1 b c", "", "x 1 b c", "1 b c"},
      {"RIGHT LEFT", "c", "1 b", "c x", "c 1 b"},
      {"LEFT LEFT", "1", "b c", "1 x", "1 b c"},
  };
  for (const auto& c : cases) {
    SCOPED_TRACE(c.how);
    RunAll({"FLUSHDB", "RPUSH from 1 b c", "RPUSH to x", "RPUSH same 1 b c", "EXPIRE same 100"});
    EXPECT_EQ(Strings("LMOVEM from to " + c.how), c.reply);
    EXPECT_EQ(Strings("LRANGE from 0 -1"), c.source);
    EXPECT_EQ(Strings("LRANGE to 0 -1"), c.destination);
    EXPECT_EQ(Strings("LMOVEM same same " + c.how), c.reply);
    EXPECT_EQ(Strings("LRANGE same 0 -1"), c.same_key);
    EXPECT_EQ(h_.Run("TTL same"), ":100\r\n");
  }
}

TEST_F(NewerCommands, LmovemThatCannotMoveChangesNothing) {
  RunAll({"RPUSH l a b", "SET s x"});
  h_.TakeLog();
  for (const char* command : {"LMOVEM none l LEFT LEFT", "LMOVEM none s LEFT LEFT COUNT 2 OBO",
                              "LMOVEM l m LEFT LEFT EXACTLY 3 BULK", "BLMOVEM l m LEFT LEFT 0 EXACTLY 3 BULK"}) {
    EXPECT_EQ(h_.Run(command), "*-1\r\n") << command;
  }
  for (const std::string rest : {"UP", "LEFT COUNT 2", "LEFT COUNT 2 OBO x", "LEFT SOME 2 OBO", "LEFT COUNT 2 ANY"}) {
    EXPECT_EQ(h_.Run("LMOVEM l m LEFT " + rest), "-ERR syntax error\r\n") << rest;
  }
  for (const std::string count : {"0", "-1", "x"}) {
    EXPECT_EQ(h_.Run("LMOVEM l m LEFT LEFT COUNT " + count + " OBO"), "-ERR count should be greater than 0\r\n");
  }
  EXPECT_EQ(h_.Run("BLMOVEM l m LEFT LEFT -1"), "-ERR timeout is negative\r\n");
  EXPECT_TRUE(h_.Run("LMOVEM l s LEFT LEFT").starts_with("-WRONGTYPE"));
  EXPECT_TRUE(h_.Run("LMOVEM s l LEFT LEFT").starts_with("-WRONGTYPE"));
  EXPECT_EQ(h_.TakeLog(), "");
}

TEST_F(NewerCommands, SetsAreCountedUpToTheLimit) {
  RunAll({"SADD a 1 2 3 x", "SADD b 3 4", "SADD c 4 x y", "SET s 1"});
  EXPECT_EQ(h_.Run("SUNIONCARD 5 b none a c a"), ":6\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 3 a b c LIMIT 5"), ":5\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 3 a b c LIMIT 2"), ":2\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 3 a b c LIMIT 0 APPROX"), ":6\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 1 none"), ":0\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 1 none APPROX"), ":0\r\n");
  EXPECT_EQ(h_.Run("SDIFFCARD 4 a b none c"), ":2\r\n");
  EXPECT_EQ(h_.Run("SDIFFCARD 2 a b LIMIT 2"), ":2\r\n");
  EXPECT_EQ(h_.Run("SDIFFCARD 2 none a"), ":0\r\n");
  EXPECT_EQ(h_.Run("SDIFFCARD 2 a a"), ":0\r\n");
  for (const char* command : {"SDIFFCARD 1 a APPROX", "SINTERCARD 1 a APPROX", "SUNIONCARD 1 a APPROX LIMIT"}) {
    EXPECT_EQ(h_.Run(command), "-ERR syntax error\r\n") << command;
  }
  EXPECT_TRUE(h_.Run("SUNIONCARD 2 a s LIMIT 1").starts_with("-WRONGTYPE"));
  EXPECT_TRUE(h_.Run("SDIFFCARD 2 none s").starts_with("-WRONGTYPE"));
}

TEST_F(NewerCommands, AnApproximateUnionIsTheEstimateOfAHyperLogLog) {
  for (int i = 0; i < 3000; ++i) {
    const std::string member = std::to_string(i);
    if (i < 2000) h_.Run("SADD a " + member);
    if (i >= 1000) h_.Run("SADD b " + member);
    h_.Run("PFADD hll " + member);
  }
  EXPECT_EQ(h_.Run("SUNIONCARD 2 a b"), ":3000\r\n");
  EXPECT_EQ(h_.Run("SDIFFCARD 2 a b"), ":1000\r\n");
  EXPECT_EQ(h_.Run("SUNIONCARD 2 a b APPROX"), h_.Run("PFCOUNT hll"));
  EXPECT_EQ(h_.Run("SUNIONCARD 2 a b APPROX LIMIT 2500"), ":2500\r\n");
}

TEST_F(NewerCommands, XreadLimitsAllStreamsTogether) {
  AddStreams();
  const auto read = [this](const std::string& options) { return Strings("XREAD " + options + " STREAMS a b 0 0"); };
  EXPECT_EQ(read("MAXCOUNT 3"), "a 1-0 2-0 3-0");
  EXPECT_EQ(read("COUNT 2 MAXCOUNT 3"), "a 1-0 2-0 b 1-0");
  EXPECT_EQ(read("MAXSIZE 1"), "a 1-0");
  EXPECT_EQ(read("MAXSIZE 93"), "a 1-0 2-0 3-0");
  EXPECT_EQ(read("MAXSIZE 94"), "a 1-0 2-0 3-0 b 1-0");
  EXPECT_EQ(read("MAXSIZE 94 MAXCOUNT 2"), "a 1-0 2-0");
  EXPECT_EQ(read("MAXCOUNT 0"), "-ERR MAXCOUNT must be a positive integer\r\n");
  EXPECT_EQ(read("MAXSIZE -1"), "-ERR MAXSIZE must be a positive integer\r\n");
  EXPECT_EQ(read("MAXCOUNT 1 COUNT 2"), "-ERR MAXCOUNT must be greater than or equal to COUNT\r\n");
  EXPECT_TRUE(h_.Run("XREAD MAXCOUNT 1 STREAMS a b 0 x").starts_with("-ERR Invalid stream ID"));
  for (int id = 100; id < 300; ++id) h_.Run("XADD long " + std::to_string(id) + " f v");  // 33 bytes each
  EXPECT_EQ(h_.Run("XREAD MAXSIZE 3300 STREAMS long 110"), h_.Run("XREAD COUNT 100 STREAMS long 110"));
}

TEST_F(NewerCommands, XreadgroupDeliversOnlyWhatItReturns) {
  AddStreams();
  EXPECT_EQ(Strings("XREADGROUP GROUP g c MAXSIZE 32 STREAMS a b > >"), "a 1-0 2-0");
  EXPECT_EQ(Strings("XREADGROUP GROUP g c MAXCOUNT 2 STREAMS a b > >"), "a 3-0 b 1-0");
  EXPECT_EQ(Strings("XPENDING b g - + 9"), "1-0 c");
  EXPECT_EQ(Strings("XREADGROUP GROUP g c MAXCOUNT 2 STREAMS b a 0 0"), "b 1-0 a 1-0");
  EXPECT_EQ(Strings("XREADGROUP GROUP g d MAXSIZE 32 CLAIM 0 STREAMS a b > >"), "a 1-0 2-0");
  EXPECT_EQ(Strings("XPENDING a g - + 9"), "1-0 d 2-0 d 3-0 c");
  EXPECT_EQ(Strings("XREADGROUP GROUP g d MAXCOUNT 2 CLAIM 0 STREAMS b >"), "b 1-0 2-0");
  h_.Run("XDEL a 1");
  EXPECT_EQ(Strings("XREADGROUP GROUP g d MAXSIZE 1 STREAMS a b 0 0"), "a 1-0");
}

}  // namespace
}  // namespace skein::node
