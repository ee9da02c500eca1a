// Values other than strings: every form in which Redis and Valkey have written them, and what comes back of ours.
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

using std::literals::string_view_literals::operator""sv;

std::string Read(std::string_view value, uint16_t version = 12) {
  PayloadStorage storage;
  const auto item = DecodeDumpPayload(Payload(value, version), &storage);
  return item.ok() ? TextOf(*item) : MessageOf(item.status());
}

TEST(RdbValue, HashesOfRedisServerAreRead) {
  for (const auto& [fixture, value] :
       {std::pair("hash-listpack-7.0.rdb", std::string("v")), std::pair("hash-7.0.rdb", std::string(100, 'v'))}) {
    Remembered seen;
    const auto info = ReadBytes(Fixture(fixture), &seen);
    ASSERT_TRUE(info.ok()) << MessageOf(info.status());
    ASSERT_EQ(info->keys, 1u);
    EXPECT_EQ(seen.items[0].key, "cart:7");
    EXPECT_EQ(seen.items[0].value, "{f=" + value + "}");
  }
}

// 7.4.1: seven fields, two of which go at the beginning of 2100.
TEST(RdbValue, FieldsThatGoAreReadAsRedisServerWritesThem) {
  Remembered seen;
  const auto info = ReadBytes(Fixture("hash-timed-7.4.rdb"), &seen);
  ASSERT_TRUE(info.ok()) << MessageOf(info.status());
  ASSERT_EQ(info->keys, 1u);
  EXPECT_EQ(info->version, 12);
  const std::string& value = seen.items[0].value;
  size_t timed = 0;
  for (size_t at = 0; (at = value.find(" @4102444800000", at)) != std::string::npos; ++at) ++timed;
  EXPECT_EQ(timed, 2u);
}

TEST(RdbValue, HashesOfEveryFormAreRead) {
  EXPECT_EQ(Read("\x04\2\1a\1b\1c\xc0\x05"), "{a=b, c=5}");
  // Zipmap: a, then b with a spare byte behind it.
  EXPECT_EQ(Read("\x09\x08\x01\x01"
                 "a\x01\x01"
                 "b-\xff"sv),
            "{a=b}");
  // Ziplist: "f" and 7, "g" and -300.
  EXPECT_EQ(Read("\x0d\x17"
                 "\x17\0\0\0\x12\0\0\0\4\0"
                 "\0\1f\3\xf8\2\1g\3\xc0\xd4\xfe\xff"sv),
            "{f=7, g=-300}");
  // Listpack: "f" and 7, "g" and -300.
  EXPECT_EQ(Read("\x10\x12"
                 "\x12\0\0\0\4\0"
                 "\x81"
                 "f\2\7\1\x81g\2\xde\xd4\2\xff"sv),
            "{f=7, g=-300}");
  // Fields that go: counted from the first one's time, plus one.
  EXPECT_EQ(Read("\x18\xe8\3\0\0\0\0\0\0\3\1\1a\1b\0\1c\1d\6\1e\1f"sv), "{a=b @1000, c=d, e=f @1005}");
  EXPECT_EQ(Read("\x16\2\0\1a\1b\5\1c\1d"sv), "{a=b, c=d @5}");
  EXPECT_EQ(Read("\x19\7\0\0\0\0\0\0\0\x15"
                 "\x15\0\0\0\6\0"
                 "\x81"
                 "a\2\5\1\7\1\x81"
                 "b\2\6\1\0\1\xff"sv),
            "{a=5 @7, b=6}");
  EXPECT_EQ(Read("\x16\2\1a\1b\xff\xff\xff\xff\xff\xff\xff\xff\1c\1d\7\0\0\0\0\0\0\0"sv, 80), "{a=b, c=d @7}");
}

TEST(RdbValue, SetsOfEveryFormAreRead) {
  EXPECT_EQ(Read("\x02\3\1b\1a\xc0\x05"), "[5, a, b]");
  // Integers of two, four and eight bytes.
  EXPECT_EQ(Read("\x0b\x0c\2\0\0\0\2\0\0\0\xfe\xff\5\0"sv), "[-2, 5]");
  EXPECT_EQ(Read("\x0b\x0c\4\0\0\0\1\0\0\0\0\0\1\0"sv), "[65536]");
  EXPECT_EQ(Read("\x0b\x10\x08\0\0\0\1\0\0\0\0\0\0\0\1\0\0\0"sv), "[4294967296]");
  // Listpack: "f" and 7.
  EXPECT_EQ(Read("\x14\x0c"
                 "\x0c\0\0\0\2\0"
                 "\x81"
                 "f\2\7\1\xff"sv),
            "[7, f]");
}

TEST(RdbValue, SetsOfRedisServerAreRead) {
  for (const auto& [fixture, value] : {std::pair("set-7.0.rdb", "[a, b]"), std::pair("set-intset-7.0.rdb", "[1, 2]")}) {
    Remembered seen;
    const auto info = ReadBytes(Fixture(fixture), &seen);
    ASSERT_TRUE(info.ok()) << MessageOf(info.status());
    ASSERT_EQ(info->keys, 1u);
    EXPECT_EQ(seen.items[0].value, value);
  }
}

TEST(RdbValue, DamagedSetsAreRefused) {
  for (const std::string_view value : {
           "\x02\0"sv,                                // of nothing
           "\x02\2\1a"sv,                             // one is missing
           "\x02\2\1a\1a"sv,                          // a member twice
           "\x0b\x04\2\0\0\0"sv,                      // no head
           "\x0b\x0c\3\0\0\0\1\0\0\0\1\0\0\0"sv,      // of three bytes each
           "\x0b\x0c\2\0\0\0\1\0\0\0\1\0\2\0"sv,      // more than it says
           "\x0b\x0c\2\0\0\0\2\0\0\0\1\0\1\0"sv,      // one twice
           "\x14\x0a\x0b\0\0\0\1\0\x81\x66\2\xff"sv,  // cut
       }) {
    EXPECT_EQ(Read(value), "Bad data format");
  }
}

TEST(RdbValue, SetsComeBackAsTheyWere) {
  for (const auto& [members, step] : {std::pair(3, 1), std::pair(700, 1), std::pair(40, 0), std::pair(5000, 0)}) {
    EntryPtr entry(SetOps::New("key", kNoExpiry, 0, {}, {}));
    for (int i = 0; i < members; ++i) {
      bool added;
      const std::string member = step != 0 ? std::to_string(i) : "m" + std::to_string(i) + std::string(i % 90, 'x');
      entry.reset(SetOps::Add(entry.release(), member, {}, &added));
    }
    RdbItem item;
    item.type = ValueType::kSet;
    item.entry = entry.get();
    PayloadStorage storage;
    const auto again = DecodeDumpPayload(EncodeDumpPayload(item), &storage);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(TextOf(*again), TextOf(item));
  }
}

TEST(RdbValue, ListsOfEveryFormAreRead) {
  EXPECT_EQ(Read("\x01\3\1b\1a\xc0\x05"), "(b, a, 5)");
  constexpr std::string_view kZiplist = "\x10\x10\0\0\0\x0d\0\0\0\2\0\0\1b\3\xf6\xff"sv;  // "b" and 5
  EXPECT_EQ(Read(std::string("\x0a").append(kZiplist)), "(b, 5)");
  EXPECT_EQ(Read(std::string("\x0e\2").append(kZiplist).append(kZiplist)), "(b, 5, b, 5)");
  // Of the second kind of node one with two elements, of the first kind one that is an element.
  EXPECT_EQ(Read("\x12\2\2\x0c\x0c\0\0\0\2\0\x81\x66\2\7\1\xff\1\4text"sv), "(f, 7, text)");
}

TEST(RdbValue, ListsOfRedisServerAreRead) {
  Remembered seen;
  const auto info = ReadBytes(Fixture("list-7.0.rdb"), &seen);
  ASSERT_TRUE(info.ok()) << MessageOf(info.status());
  ASSERT_EQ(info->keys, 1u);
  EXPECT_EQ(seen.items[0].value, "(a, 5, " + std::string(30, 'b') + ", c, d, " + std::string(9000, 'e') + ", f)");
}

TEST(RdbValue, DamagedListsAreRefused) {
  for (const std::string_view value : {
           "\x01\0"sv,                                         // of nothing
           "\x01\2\1a"sv,                                      // one is missing
           "\x0a\x0b\x0b\0\0\0\x0a\0\0\0\1\0\xf0"sv,           // a ziplist without an end
           "\x0e\2\x0b\x0b\0\0\0\x0a\0\0\0\0\0\xff"sv,         // a node is missing
           "\x12\1\3\1a"sv,                                    // a node of a third kind
           "\x12\1\2\x0a\x0b\0\0\0\1\0\x81\x66\2\xff"sv,       // a node that says that it is longer
           "\x12\x81\xff\xff\xff\xff\xff\xff\xff\xff\1\1a"sv,  // more nodes than there can be
       }) {
    EXPECT_EQ(Read(value), "Bad data format");
  }
}

TEST(RdbValue, SortedSetsOfEveryFormAreRead) {
  // Scores as text, and the two infinities.
  EXPECT_EQ(Read("\x03\4\1b\3"
                 "2.5\1a\3"
                 "1e2\1c\xff\1d\xfe"sv),
            "(c=-inf, b=2.5, a=100, d=inf)");
  EXPECT_EQ(Read("\x05\2\1b\0\0\0\0\0\0\xf0\x3f\1a\0\0\0\0\0\0\xf0\x3f"sv), "(a=1, b=1)");
  // Ziplist: "a" 3, "b" "1.5".
  EXPECT_EQ(Read("\x0c\x18"
                 "\x18\0\0\0\x12\0\0\0\4\0"
                 "\0\1"
                 "a\3\xf4\2\1"
                 "b\3\3"
                 "1.5\xff"sv),
            "(b=1.5, a=3)");
  // Listpack: "a" 3, "b" "1.5".
  EXPECT_EQ(Read("\x11\x14"
                 "\x14\0\0\0\4\0"
                 "\x81"
                 "a\2\3\1\x81"
                 "b\2\x83"
                 "1.5\4\xff"sv),
            "(b=1.5, a=3)");
}

TEST(RdbValue, SortedSetsOfRedisServerAreRead) {
  for (const auto& [fixture, member] : {std::pair("zset-7.0.rdb", 100), std::pair("zset-listpack-7.0.rdb", 1)}) {
    Remembered seen;
    const auto info = ReadBytes(Fixture(fixture), &seen);
    ASSERT_TRUE(info.ok()) << MessageOf(info.status());
    ASSERT_EQ(info->keys, 1u);
    EXPECT_EQ(seen.items[0].value, "(" + std::string(member, 'a') + "=1)");
  }
}

TEST(RdbValue, DamagedSortedSetsAreRefused) {
  for (const std::string_view value : {
           "\x05\0"sv,                                            // of nothing
           "\x05\1\1a\0\0\0\0"sv,                                 // half a score
           "\x05\1\1a\0\0\0\0\0\0\xf8\x7f"sv,                     // one that is no number
           "\x05\2\1a\0\0\0\0\0\0\xf0\x3f\1a\0\0\0\0\0\0\0\0"sv,  // a member twice
           "\x03\1\1a\1x"sv,                                      // no number either
           "\x03\1\1a\xfd"sv,                                     // nor this
           "\x11\x0a\x0a\0\0\0\1\0\x81\x61\2\xff"sv,              // without a score
           "\x11\x0d\x0d\0\0\0\2\0\x81\x61\2\x81\x78\2\xff"sv,    // a text for a score
       }) {
    EXPECT_EQ(Read(value), "Bad data format");
  }
}

TEST(RdbValue, ListsComeBackAsTheyWere) {
  for (const int elements : {1, 40, 5000}) {
    EntryPtr entry(ListOps::New("key", kNoExpiry, 0));
    for (int i = 0; i < elements; ++i) {
      const std::string element = i % 3 == 0 ? std::to_string(i) : std::string(static_cast<size_t>(i % 700), 'x');
      const std::string_view view = element;
      entry.reset(ListOps::Push(entry.release(), ListEnd::kRight, {&view, 1}, {}));
    }
    RdbItem item;
    item.type = ValueType::kList;
    item.entry = entry.get();
    PayloadStorage storage;
    const auto again = DecodeDumpPayload(EncodeDumpPayload(item), &storage);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(TextOf(*again), TextOf(item));
  }
}

TEST(RdbValue, SortedSetsComeBackAsTheyWere) {
  for (const int members : {3, 100, 5000}) {
    EntryPtr entry(SortedSetOps::New("key", kNoExpiry, 0));
    for (int i = 0; i < members; ++i) {
      bool added;
      const std::string member = "m" + std::to_string(i) + std::string(i % 300, 'x');
      entry.reset(SortedSetOps::Set(entry.release(), {member, (i * 7919 % 1000) / 3.0}, {}, &added));
    }
    RdbItem item;
    item.type = ValueType::kSortedSet;
    item.entry = entry.get();
    PayloadStorage storage;
    const auto again = DecodeDumpPayload(EncodeDumpPayload(item), &storage);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(TextOf(*again), TextOf(item));
  }
}

TEST(RdbValue, DamagedHashesAreRefused) {
  for (const std::string_view value : {
           "\x04\0"sv,                                          // of nothing
           "\x04\2\1a\1b"sv,                                    // one is missing
           "\x04\2\1a\1b\1a\1c"sv,                              // a field twice
           "\x10\x12\x13\0\0\0\4\0\x81"sv,                      // cut
           "\x10\x0a\x0a\0\0\0\1\0\x81"                         // a field without a value
           "f\2\xff"sv,                                         //
           "\x10\x0b\x0b\0\0\0\2\0\x81"                         // an element that is longer than the rest
           "f\2\xbf\xff"sv,                                     //
           "\x18\xff\xff\xff\xff\xff\xff\xff\xff\1\1\1a\1b"sv,  // before time began
           "\x18\xff\xff\xff\xff\xff\xff\xff\x7f\1\x81\xff\0\0\0\0\0\0\0\1a\1b"sv,  // after its end
       }) {
    EXPECT_EQ(Read(value), "Bad data format");
  }
}

TEST(RdbValue, HashesComeBackAsTheyWere) {
  for (const int fields : {1, 100, 5000}) {
    EntryPtr entry(HashOps::New("key", kNoExpiry, 0));
    for (int i = 0; i < fields; ++i) {
      bool added;
      entry.reset(
          HashOps::Set(entry.release(),
                       {"f" + std::to_string(i), std::string(static_cast<size_t>(i % 100 == 3 ? 2000 : i % 30), 'v'),
                        i % 50 == 7 ? UnixMillis{1'700'000'000'000} + i : kNoExpiry},
                       {}, &added));
    }
    RdbItem item;
    item.key = "key";
    item.type = ValueType::kHash;
    item.entry = entry.get();
    for (const bool valkey : {false, true}) {
      PayloadStorage storage;
      const auto again = DecodeDumpPayload(EncodeDumpPayload(item, {.valkey = valkey}), &storage);
      ASSERT_TRUE(again.ok()) << again.status();
      EXPECT_EQ(TextOf(*again), TextOf(item));

      // In a file, which is taken away while it is written.
      std::string piece;
      std::string file;
      RdbEncoder encoder({.valkey = valkey}, &piece);
      encoder.set_drain([&] {
        file += std::exchange(piece, {});
        return true;
      });
      const bool timed = fields > 7;
      encoder.Begin(timed);
      encoder.Add(item);
      encoder.Add(item);
      encoder.End();
      file += piece;
      EXPECT_EQ(file.substr(0, 9), !timed ? "REDIS0010" : valkey ? "VALKEY080" : "REDIS0012");
      Remembered seen;
      const auto info = ReadBytes(file, &seen);
      ASSERT_TRUE(info.ok()) << MessageOf(info.status());
      ASSERT_EQ(seen.items.size(), 2u);
      EXPECT_EQ(seen.items[1].value, TextOf(item));
    }
  }
}

TEST(RdbValue, FieldsThatGoAreWrittenForRedisOrForValkey) {
  EntryPtr entry(HashOps::New("key", kNoExpiry, 0));
  bool added;
  entry.reset(HashOps::Set(entry.release(), {"a", "b", 1005}, {}, &added));
  entry.reset(HashOps::Set(entry.release(), {"c", "d", kNoExpiry}, {}, &added));
  RdbItem item;
  item.type = ValueType::kHash;
  item.entry = entry.get();
  const auto payload = [&item](bool valkey) {
    const std::string whole = EncodeDumpPayload(item, {.valkey = valkey});
    return whole.substr(0, whole.size() - sizeof(uint64_t));
  };
  EXPECT_EQ(payload(false), "\x18\xed\3\0\0\0\0\0\0\2\1\1a\1b\0\1c\1d\x0c\0"sv);
  EXPECT_EQ(payload(true), "\x16\2\1a\1b\xed\3\0\0\0\0\0\0\1c\1d\xff\xff\xff\xff\xff\xff\xff\xff\x50\0"sv);
}

// A long string and a hash of many fields are never whole in the encoder's hands.
TEST(RdbValue, LargeOnesAreWrittenPieceByPiece) {
  constexpr size_t kMost = 2 * RdbEncoder::kDrainFrom;
  EntryPtr text(EntryOps::NewString("text", StringValue(), kNoExpiry, 0));
  for (size_t at = 0; at < (size_t{20} << 20); at += 1000) {
    text.reset(EntryOps::WriteString(text.release(), at, std::string(1000, static_cast<char>('a' + at / 1000 % 26))));
  }
  EntryPtr hash(HashOps::New("hash", kNoExpiry, 0));
  for (int i = 0; i < 100'000; ++i) {
    bool added;
    const std::string field = "field " + std::to_string(i), value = "the value of " + field;
    hash.reset(HashOps::Set(hash.release(), {field, value, kNoExpiry}, {}, &added));
  }
  for (const Entry* const entry : {text.get(), hash.get()}) {
    RdbItem item;
    item.key = entry->key();
    IntText scratch;
    SetValue(*entry, &scratch, &item);
    std::string piece, file;
    size_t most = 0;
    RdbEncoder encoder({.compress = false}, &piece);
    encoder.set_drain([&] {
      most = std::max(most, piece.size());
      file += std::exchange(piece, {});
      return true;
    });
    encoder.Begin();
    encoder.Add(item);
    EXPECT_LT(most, kMost);
    EXPECT_LT(piece.size(), kMost);
    EXPECT_GT(file.size(), kMost) << "it has been taken away meanwhile";
    encoder.End();
    file += piece;
    Remembered seen;
    const auto info = ReadBytes(file, &seen);
    ASSERT_TRUE(info.ok()) << MessageOf(info.status());
    ASSERT_EQ(seen.items.size(), 1u);
    EXPECT_TRUE(seen.items[0].value == TextOf(item));
  }
}

TEST(RdbValue, NobodyWritesOnWhenTheRestIsNotWanted) {
  EntryPtr hash(HashOps::New("hash", kNoExpiry, 0));
  for (int i = 0; i < 100'000; ++i) {
    bool added;
    const std::string field = "field " + std::to_string(i), value = "the value of " + field;
    hash.reset(HashOps::Set(hash.release(), {field, value, kNoExpiry}, {}, &added));
  }
  RdbItem item;
  item.type = ValueType::kHash;
  item.entry = hash.get();
  std::string piece;
  RdbEncoder encoder({}, &piece);
  int drained = 0;
  encoder.set_drain([&] {
    ++drained;
    piece.clear();
    return false;
  });
  encoder.Begin();
  encoder.Add(item);
  EXPECT_EQ(drained, 1);
  EXPECT_EQ(piece.size(), 0u);
}

}  // namespace
}  // namespace skein::storage
