// Values that are copied without decoding must be those that decoding gives.
#include <string>

#include "gtest/gtest.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

// Decodes each large value from its place in the file, and also writes all keys to a new file.
struct LargeValueCopier : Remembered {
  LargeValueCopier(std::string_view head, uint64_t most) : limit(most) { encoder.BeginAs(head); }

  uint64_t max_decoded() const override { return limit; }
  absl::Status OnItem(const RdbItem& item) override {
    encoder.Add(item);
    return Remembered::OnItem(item);
  }
  absl::Status OnLargeValueBegin(const RdbItem& item, uint8_t type) override {
    encoder.AddKey(item, type);
    return absl::OkStatus();
  }
  void OnLargeValueBytes(std::string_view bytes) override { encoder.AddValueBytes(bytes); }
  absl::Status OnLargeValue(const RdbItem& item, const RdbLargeValue& value) override {
    ++large;
    std::string bytes(1 + value.size, static_cast<char>(value.type));
    for (size_t done = 0; done < value.size;) {
      done += value.file->ReadAt(value.offset + done, bytes.data() + 1 + done, value.size - done).value();
    }
    const std::string payload = Payload(bytes, value.payload_version);
    PayloadStorage storage;
    const absl::StatusOr<RdbItem> decoded = DecodeDumpPayload(payload, &storage);
    if (decoded.ok())
      items.push_back({item.db, std::string(item.key), TextOf(*decoded), item.expire_at, item.use.value});
    return absl::OkStatus();
  }

  const uint64_t limit;
  int large = 0;
  std::string copy;
  RdbEncoder encoder{{}, &copy};
};

int ExpectSameWhenCopied(const std::string& file, uint64_t limit, size_t piece) {
  Remembered decoded, again;
  EXPECT_TRUE(ReadBytes(file, &decoded).ok());
  LargeValueCopier copier(std::string_view(file).substr(0, 9), limit);
  BytesFile source(file, piece);
  const auto info = ReadRdb(&source, "dump.rdb", 0, {}, &copier);
  EXPECT_TRUE(info.ok()) << MessageOf(info.status());
  EXPECT_TRUE(copier.items == decoded.items);
  copier.encoder.End();
  EXPECT_TRUE(ReadBytes(copier.copy, &again).ok());
  EXPECT_TRUE(again.items == decoded.items);
  return copier.large;
}

TEST(LargeValue, EveryEncodingIsCopiedExactly) {
  for (const char* name :
       {"group-15",          "group-19",       "group-21",    "group-27",         "group-released", "hash-7.0",
        "hash-listpack-7.0", "hash-timed-7.4", "lfu-7.0",     "list-7.0",         "set-7.0",        "set-intset-7.0",
        "stream-15",         "stream-21",      "strings-7.0", "version-6",        "version-9",      "version-11",
        "version-12",        "version-80",     "zset-7.0",    "zset-listpack-7.0"}) {
    SCOPED_TRACE(name);
    const std::string file = Fixture(std::string(name) + ".rdb");
    EXPECT_GT(ExpectSameWhenCopied(file, 0, 7), 0);
    ExpectSameWhenCopied(file, 100, 7);
  }
  ExpectSameWhenCopied(Fixture("hash-templates.rdb"), 0, 7);
}

TEST(LargeValue, TheLimitAppliesToTheDecompressedSize) {
  for (const bool compress : {false, true}) {
    std::string file;
    RdbEncoder encoder({.compress = compress}, &file);
    encoder.Begin();
    for (const size_t size : {1000, 599'000, 2'000'000, 10, 601'000}) {
      encoder.Add({.key = std::to_string(size), .string = std::string(size, 'x')});
    }
    encoder.End();
    EXPECT_EQ(ExpectSameWhenCopied(file, 600'000, SIZE_MAX), 2);
  }
}

TEST(LargeValue, TruncationIsRefused) {
  const std::string file = Fixture("group-27.rdb");
  for (size_t size = 0; size < file.size(); ++size) {
    LargeValueCopier copier("REDIS0014", 0);
    EXPECT_TRUE(absl::IsDataLoss(ReadBytes(std::string_view(file).substr(0, size), &copier).status())) << size;
  }
}

}  // namespace
}  // namespace skein::storage
