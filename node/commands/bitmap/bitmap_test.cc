// Replies are compared with those of Redis in testdata/bits*.txt. These tests cover long strings, the log and events.
#include <algorithm>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "node/commands/harness.h"

namespace skein::node {
namespace {

std::string RandomBitmap(std::mt19937& random, size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

TEST(Bitmaps, AWriteToAHugeStringLogsOnlyTheChangedBytes) {
  Harness h;
  h.Run("SETBIT k 4294967295 1");
  EXPECT_LT(h.shard(0).used_bytes(), 1u << 20);
  h.TakeLog();
  h.Run("SETBIT k 8000001 1");
  EXPECT_EQ(h.TakeLog(), Escape("*4\r\n$15\r\nSETRANGE:setbit\r\n$1\r\nk\r\n$7\r\n1000000\r\n$1\r\n@\r\n"));
  h.Run("BITFIELD k SET u8 #90000 66 GET u8 #5000 SET u8 #7 65 SET u8 #8 0");
  EXPECT_EQ(h.TakeLog(), Escape("*4\r\n$15\r\nSETRANGE:silent\r\n$1\r\nk\r\n$1\r\n7\r\n$1\r\nA\r\n"
                                "*4\r\n$15\r\nSETRANGE:setbit\r\n$1\r\nk\r\n$5\r\n90000\r\n$1\r\nB\r\n"));
  h.Run("SETBIT k 8000001 1");
  h.Run("BITFIELD k SET u8 #7 65 INCRBY u8 #9 0");
  EXPECT_EQ(h.TakeLog(), "");
  EXPECT_EQ(h.Run("BITPOS k 1 1000001"), ":4294967295\r\n");
  EXPECT_EQ(h.Run("BITCOUNT k 0 2000000"), ":5\r\n");
}

TEST(Bitmaps, EventsAreThoseOfRedis) {
  Harness h;
  const std::pair<const char*, const char*> steps[] = {
      {"SETBIT a 1 1", "setbit a"},
      {"SETBIT a 1 1", ""},
      {"SETBIT a 100 0", "setbit a"},
      {"BITFIELD a SET u8 0 1 SET u8 80 3", "setbit a"},
      {"BITFIELD a SET u8 0 1", ""},
      {"BITFIELD a SET u8 800 0", "setbit a"},
      {"BITFIELD a OVERFLOW FAIL SET u8 900 300", "silent a"},
      {"BITOP OR b a", "set b"},
      {"BITOP OR b missing", "del b"},
      {"BITOP OR b missing", ""},
  };
  for (const auto& [command, events] : steps) {
    h.Run(command);
    EXPECT_EQ(h.TakeEvents(), events) << command;
  }
}

TEST(Bitmaps, BitopSpansBlocksAndPieces) {
  Harness h;
  std::mt19937 random(2);
  std::string a = RandomBitmap(random, 70001), b = RandomBitmap(random, 90003), c = RandomBitmap(random, 9000);
  h.Run({"MSET", "a", a, "b", b, "c", c});
  a.resize(b.size());
  c.resize(b.size());
  const char* const names[] = {"AND", "OR", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE"};
  for (size_t op = 0; op < std::size(names); ++op) {
    std::string expected = b;
    for (size_t i = 0; i < b.size(); ++i) {
      const uint8_t x = a[i], y = b[i], z = c[i];
      const int results[] = {
          x & y & z, x | y | z, x ^ y ^ z, x & ~(y | z), ~x & (y | z), x & (y | z), (x ^ y ^ z) & ~(x & y & z)};
      expected[i] = static_cast<char>(results[op]);
    }
    EXPECT_EQ(h.Run({"BITOP", names[op], "to", "a", "b", "c"}), ":90003\r\n");
    EXPECT_TRUE(h.Run("GET to") == "$90003\r\n" + expected + "\r\n") << names[op];
  }
}

TEST(Bitmaps, BitopReplacesAnyDestination) {
  for (const size_t size : {512, 513, 16 << 10, 64 << 10, (64 << 10) + 1}) {
    Harness h;
    const std::string result(size, 'c');
    h.Run({"SET", "a", std::string(size, 'a'), "EX", "100"});
    h.Run({"SET", "b", std::string(size, 'b')});
    h.Run("RPUSH list x");
    h.Run("COPY a copy");
    for (const std::string to : {"new", "list", "a"}) {
      h.TakeEvents();
      h.Run({"BITOP", "OR", to, "a", "b"});
      EXPECT_EQ(h.TakeEvents(), "set " + to);
      EXPECT_TRUE(h.Run("GET " + to) == "$" + std::to_string(size) + "\r\n" + result + "\r\n") << size << to;
      EXPECT_EQ(h.Run("TTL " + to), ":-1\r\n");
    }
    EXPECT_EQ(h.Run("GETRANGE copy -1 -1"), "$1\r\na\r\n");
    h.Run("DEL a b list copy new");
    EXPECT_EQ(h.shard(0).entry_bytes(), 0u);
  }
}

TEST(Bitmaps, BitcountAcceptsAStartAloneAsValkeyDoes) {
  Harness h;
  h.Run({"SET", "k", "\xff\x03\x01"});
  EXPECT_EQ(h.Run("BITCOUNT k 1"), ":3\r\n");
  EXPECT_EQ(h.Run("BITCOUNT k -1"), ":1\r\n");
}

TEST(Bitmaps, TheLowestIntegerSaturatesAtTheMinimum) {
  Harness h;
  EXPECT_EQ(h.Run("BITFIELD k OVERFLOW SAT SET i8 0 -9223372036854775808 GET i8 0"), "*2\r\n:0\r\n:-128\r\n");
}

}  // namespace
}  // namespace skein::node
