// Sizes and numbers at which an encoding changes. tests/e2e/persistence/test_encoding_boundaries.py compares with other
// servers.
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

std::string LowBytes(uint64_t number, size_t size) {
  std::string bytes;
  for (; size > 0; --size, number >>= 8) bytes.push_back(static_cast<char>(number));
  return bytes;
}

std::string ListpackAround(const std::string& elements) {
  return LowBytes(elements.size() + 7, 4) + "\xff\xff" + elements + "\xff";
}

// Empty if it is malformed.
std::vector<std::string> ListpackElements(const std::string& bytes) {
  PackedList list(PackedList::Kind::kListpack, bytes);
  std::vector<std::string> elements;
  IntText scratch;
  for (std::string_view element; list.Next(&element, &scratch);) elements.emplace_back(element);
  return list.whole() ? elements : std::vector<std::string>();
}

struct StringBoundary {
  size_t size;
  std::string_view backlen;  // the short form
  bool ambiguous = false;

  std::string Element(bool short_form) const {
    const std::string head = size < 64     ? LowBytes(0x80 | size, 1)
                             : size < 4096 ? LowBytes(0xe0 | size >> 8, 1) + LowBytes(size, 1)
                                           : "\xf0" + LowBytes(size, 4);
    return head + std::string(size, 'x') +
           (ambiguous && !short_form ? '\0' + std::string(backlen.size(), '\xff') : std::string(backlen));
  }
};

constexpr StringBoundary kStringBoundaries[] = {{0, "\x01"},
                                                {63, "\x40"},
                                                {64, "\x42"},
                                                {125, "\x7f"},
                                                {126, "\x01\x80"},
                                                {4095, "\x20\x81"},
                                                {4096, "\x20\x85"},
                                                {16377, "\x7f\xfe"},
                                                {16378, "\x7f\xff", true},
                                                {16379, "\x01\x80\x80"},
                                                {2097145, "\x7f\xff\xfe"},
                                                {2097146, "\x7f\xff\xff", true},
                                                {2097147, "\x01\x80\x80\x80"}};

TEST(RdbBoundaries, BackLengthsDifferAtThreeSizes) {
  for (size_t bytes = 1; bytes <= 4; ++bytes) {
    const size_t largest = (size_t{1} << (7 * bytes)) - 1;
    for (const bool short_form : {false, true}) {
      EXPECT_EQ(rdb::ListpackBackLength(largest - 1, short_form), bytes);
      EXPECT_EQ(rdb::ListpackBackLength(largest, short_form), short_form || bytes == 1 ? bytes : bytes + 1);
      EXPECT_EQ(rdb::ListpackBackLength(largest + 1, short_form), bytes + 1);
    }
  }
}

TEST(RdbBoundaries, BothBackLengthsAreRead) {
  for (const StringBoundary& boundary : kStringBoundaries) {
    for (const bool short_form : {false, true}) {
      const std::string listpack = ListpackAround(boundary.Element(!short_form) + boundary.Element(short_form));
      EXPECT_TRUE(ListpackElements(listpack) == std::vector(2, std::string(boundary.size, 'x'))) << boundary.size;
      std::string truncated = boundary.Element(short_form);
      truncated.pop_back();
      EXPECT_TRUE(ListpackElements(ListpackAround(truncated)).empty()) << boundary.size;
    }
  }
}

TEST(RdbBoundaries, StreamsAreWrittenWithTheChosenBackLength) {
  for (const StringBoundary& boundary : kStringBoundaries) {
    // A stream of type 15 with one entry, whose ID is 0-1 and whose field is "7".
    std::string node, value;
    for (const char number : {1, 0, 1, 7, 0, 2, 0, 1}) node += {number, '\x01'};
    RdbWriter writer(/*compress=*/false, &value);
    writer.Byte(15);
    writer.Length(1);
    writer.String(std::string(16, '\0'), nullptr);
    writer.String(ListpackAround(node + boundary.Element(true) + "\x04\x01"), nullptr);
    for (const int number : {1, 0, 1, 0}) writer.Length(number);
    PayloadStorage storage;
    const auto item = DecodeDumpPayload(Payload(value, kRdbVersion), &storage);
    ASSERT_TRUE(item.ok()) << item.status();
    for (const Backlen backlen : {Backlen::kAuto, Backlen::kLong, Backlen::kShort}) {
      const std::string payload = EncodeDumpPayload(*item, {.compress = false, .backlen = backlen});
      EXPECT_NE(payload.find(boundary.Element(backlen != Backlen::kLong) + "\x04\x01\xff"), std::string::npos)
          << boundary.size;
      EXPECT_EQ(payload[0], backlen == Backlen::kAuto && boundary.ambiguous ? rdb::kTypeStream5 : rdb::kTypeStream2);
    }
  }
}

TEST(RdbBoundaries, ListpackIntegersKeepTheirSign) {
  EXPECT_EQ(ListpackElements(ListpackAround("\x7f\x01\xc0\x80\x02\xcf\xff\x02\xdf\xff\x02" + LowBytes(0x0200d0, 3))),
            (std::vector<std::string>{"127", "128", "4095", "-1", "-4096"}));
  uint64_t tag = 0xf1;
  for (const size_t bytes : {2, 3, 4, 8}) {
    const int64_t highest = INT64_MAX >> (64 - 8 * bytes);
    for (const int64_t number : {highest, -highest - 1}) {
      EXPECT_EQ(ListpackElements(ListpackAround(LowBytes(tag, 1) + LowBytes(number, bytes) + LowBytes(bytes + 1, 1))),
                std::vector{std::to_string(number)});
    }
    ++tag;
  }
}

TEST(RdbBoundaries, StringsSurviveEveryLengthAndIntegerEncoding) {
  std::vector<std::string> texts;
  for (const int step : {-1, 0, 1}) {
    for (const int size : {1, 20, 32, 64, 264, 8192, 16384, 65536}) texts.emplace_back(size + step, 'x');
    for (const int bits : {7, 15, 31}) {
      for (const int sign : {-1, 1}) texts.push_back(std::to_string(sign * (int64_t{1} << bits) + step));
    }
  }
  for (const std::string& text : texts) {
    for (const bool compress : {false, true}) {
      RdbItem item;
      item.string = text;
      const std::string payload = EncodeDumpPayload(item, {.compress = compress});
      PayloadStorage storage;
      const auto again = DecodeDumpPayload(payload, &storage);
      ASSERT_TRUE(again.ok()) << again.status();
      EXPECT_EQ(TextOf(*again), text);
    }
  }
}

}  // namespace
}  // namespace skein::storage
