// Replies and bytes are compared with those of Redis in testdata/ and by tests/compat.
#include "node/commands/hyperloglog/hyperloglog.h"

#include <random>
#include <string>

#include "gtest/gtest.h"
#include "node/commands/harness.h"

namespace skein::node {
namespace {

TEST(HyperLogLog, ADenseAddLogsOnlyTheChangedBytes) {
  Harness h;
  h.Run("PFADD k");
  h.Run("PFDEBUG TODENSE k");
  h.TakeLog();
  h.Run("PFADD k a");  // rank 2 in register 12711
  EXPECT_EQ(h.TakeLog(), Escape("*4\r\n$14\r\nSETRANGE:pfadd\r\n$1\r\nk\r\n$4\r\n9549\r\n$1\r\n\x08\r\n"));
  h.Run("PFADD k a");
  EXPECT_EQ(h.TakeLog(), "");
  EXPECT_EQ(h.Run("PFCOUNT k"), ":1\r\n");
  h.Run("PFADD k b c");
  EXPECT_LT(h.TakeLog().size(), 400u);
  EXPECT_EQ(h.Run("PFCOUNT k"), ":3\r\n");
}

TEST(HyperLogLog, OnlyAPrimaryCachesTheCardinality) {
  Harness h;
  h.Run("PFADD k a b");
  h.TakeLog();
  h.shard(0).expiration().set_enabled(false);
  EXPECT_EQ(h.Run("PFCOUNT k"), ":2\r\n");
  EXPECT_EQ(h.TakeLog(), "");
  h.shard(0).expiration().set_enabled(true);
  EXPECT_EQ(h.Run("PFCOUNT k"), ":2\r\n");
  EXPECT_NE(h.TakeLog(), "");
  EXPECT_EQ(h.Run("PFCOUNT k"), ":2\r\n");
  EXPECT_EQ(h.TakeLog(), "");
}

TEST(HyperLogLog, EventsAreThoseOfRedisAndTheExpiryStays) {
  Harness h;
  const std::pair<const char*, const char*> steps[] = {
      {"PFADD p", "pfadd p"},     {"EXPIRE p 50", "expire p"},       {"PFADD p a", "pfadd p"},
      {"PFADD p a", ""},          {"PFCOUNT p", "silent p"},         {"PFMERGE q p", "pfadd q"},
      {"PFMERGE q p", "pfadd q"}, {"PFDEBUG TODENSE p", "silent p"}, {"PFADD p b", "silent p, pfadd p"},
      {"PFADD q c", "pfadd q"},   {"PFMERGE p q", "pfadd p"},        {"PFCOUNT p q", ""},
  };
  for (const auto& [command, events] : steps) {
    h.Run(command);
    EXPECT_EQ(h.TakeEvents(), events) << command;
  }
  EXPECT_EQ(h.Run("TTL p"), ":50\r\n");
}

TEST(HyperLogLog, ACommandThatFindsCorruptionChangesNothing) {
  Harness h;
  h.config.hll_sparse_max_bytes = 60;
  std::mt19937 random(3);
  int errors = 0;
  for (int round = 0; round < 200; ++round) {
    h.Run("DEL k to");
    h.Run("PFADD k a b c d e f g h i j k l");
    h.Run({"SETRANGE", "k", std::to_string(random() % 60), std::string(1 + random() % 3, static_cast<char>(random()))});
    for (const char* command : {"PFCOUNT k", "PFCOUNT k k", "PFMERGE to k", "PFDEBUG DECODE k", "PFADD k m n o p",
                                "PFMERGE k", "PFDEBUG TODENSE k"}) {
      h.TakeLog();
      const std::string reply = h.Run(command);
      if (!reply.starts_with('-')) continue;
      errors += reply.starts_with("-INVALIDOBJ") ? 1 : 0;
      ASSERT_EQ(h.TakeLog(), "") << command;
    }
  }
  EXPECT_GT(errors, 300);
}

TEST(HyperLogLog, RunsFarBeyondTheLastRegisterAreAnError) {
  Harness h;
  // The lengths add up to 2^32 + 16384, which a 32-bit index would take for a complete value.
  std::string value(hll::EmptyValue());
  for (int i = 0; i < 1 << 18; ++i) value += "\x7f\xff";
  h.Run({"SET", "k", value});
  for (const char* command : {"PFCOUNT k", "PFCOUNT k k", "PFMERGE to k", "PFDEBUG GETREG k"}) {
    EXPECT_EQ(h.Run(command), "-INVALIDOBJ Corrupted HLL object detected\r\n") << command;
  }
}

}  // namespace
}  // namespace skein::node
