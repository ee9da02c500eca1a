// Payloads of DUMP and RESTORE. That redis-server takes ours, and we its, is shown by tests/e2e.
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

std::string Encoded(std::string_view value) {
  RdbItem item;
  item.string = value;
  return EncodeDumpPayload(item);
}

TEST(DumpPayload, IsTheOneOfRedisServer) {
  EXPECT_EQ(Encoded("5"), std::string_view("\0\xc0\x05\n\0c/_f\x83/\xb3Q", 13));
  EXPECT_EQ(Encoded("hello world, this is text"),
            std::string_view("\0\x19hello world, this is text\n\0c\xeb\xdd$\xa5S\"~", 37));
}

TEST(DumpPayload, ComesBackAsItWas) {
  std::string binary(1000, '\0');
  for (size_t i = 0; i < binary.size(); ++i) binary[i] = static_cast<char>(i * 7);
  for (const std::string& value : {std::string(), std::string("0"), std::string("-129"), std::string("12345678901234"),
                                   std::string("text"), binary, std::string(1 << 20, 'x')}) {
    PayloadStorage storage;
    const std::string payload = Encoded(value);  // what the item may be a view of
    const auto item = DecodeDumpPayload(payload, &storage);
    ASSERT_TRUE(item.ok()) << MessageOf(item.status());
    EXPECT_EQ(item->type, ValueType::kString);
    EXPECT_TRUE(std::string(item->string) == value) << value.size();
  }
}

// A view of the payload, where nothing had to be decompressed.
TEST(DumpPayload, IsNotCopiedWithoutNeed) {
  const std::string payload = Encoded("some text");
  PayloadStorage storage;
  const auto item = DecodeDumpPayload(payload, &storage);
  ASSERT_TRUE(item.ok());
  EXPECT_EQ(item->string.data(), payload.data() + 2);
}

TEST(DumpPayload, IsTakenInLaterVersionsToo) {
  for (uint16_t version = 0; version < 300; ++version) {
    PayloadStorage storage;
    const auto item = DecodeDumpPayload(Payload(std::string_view("\0\1v", 3), version), &storage);
    if (version <= 99) {
      EXPECT_TRUE(item.ok()) << version;
    } else {
      EXPECT_EQ(MessageOf(item.status()), "DUMP payload version or checksum are wrong") << version;
    }
  }
}

TEST(DumpPayload, MayLackItsChecksumSinceVersion12OfRedis) {
  for (const uint16_t version : {10, 11, 12, 13, 14, 80}) {
    std::string payload = Payload(std::string_view("\0\1v", 3), version);
    payload.replace(payload.size() - 8, 8, 8, '\0');
    PayloadStorage storage;
    EXPECT_EQ(DecodeDumpPayload(payload, &storage).ok(), version >= 12 && version != 80) << version;
  }
}

TEST(DumpPayload, NamesTypesThatCannotBeHeld) {
  const auto message = [](std::string_view value, uint16_t version) {
    PayloadStorage storage;
    const auto item = DecodeDumpPayload(Payload(value, version), &storage);
    EXPECT_TRUE(absl::IsUnimplemented(item.status()));
    return MessageOf(item.status());
  };
  EXPECT_EQ(message("\x07\1", 10), "the value is a module value, which this version does not support");
  EXPECT_EQ(message("\x1c\1", 14), "the value is a sparse array, which this version does not support");
  EXPECT_EQ(message("\xf3\1", 13), "the value has metadata of a module, which this version does not support");
}

TEST(DumpPayload, OfBadDataIsRefused) {
  for (const std::string_view value :
       {std::string_view(), std::string_view("\0", 1), std::string_view("\0\5abcd", 6), std::string_view("\xff"),
        std::string_view("\x1a\1"), std::string_view("\0\xc3\1\1a", 5),
        std::string_view("\0\x80\x7f\xff\xff\xff", 6)}) {
    PayloadStorage storage;
    const auto item = DecodeDumpPayload(Payload(value, 10), &storage);
    EXPECT_TRUE(absl::IsInvalidArgument(item.status()));
    EXPECT_EQ(MessageOf(item.status()), "Bad data format");
  }
}

}  // namespace
}  // namespace skein::storage
