// Reads the input as each of the forms of a Bloom filter. One that is accepted must take items, and survive a reload.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "glog/logging.h"
#include "storage/keyspace/module_entry.h"
#include "storage/modules/bloom/file_formats.h"
#include "storage/modules/bloom/filter.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/module_value.h"

namespace skein::storage {
namespace {

constexpr uint64_t kMostBytes = 1 << 18;

void Exercise(ModuleEntry& value) {
  for (const std::string_view item : {"", "a", "a longer item"}) {
    const BloomFilter before(value.view());
    if (const auto next = before.NextLayer(); next && before.room() == 0) BloomFilter::Grow(value, *next);
    const bool added = BloomFilter::Add(value.bytes(), item);
    const BloomFilter after(value.view());
    CHECK(BloomHeader::IsValid(after.bytes()));
    CHECK(!added || after.Contains({after, item}));
  }
  if (BloomFilter(value.view()).bitmap_bytes() > kMostBytes) return;
  const EntryPtr entry(value.Release());
  RdbItem item;
  SetValue(*entry, nullptr, &item);
  const std::string payload = EncodeDumpPayload(item, {});
  PayloadStorage loaded;
  CHECK(DecodeDumpPayload(payload, &loaded).ok());
  CHECK_EQ(ModuleEntry::kRow.digest(*entry, 0).low, ModuleEntry::kRow.digest(*loaded.entry, 0).low);
}

void Fuzz(std::string_view input) {
  for (const ModuleFormat& format : BloomType().formats()) {
    RdbInput in(input);
    RdbReader reader(&in, kMostBytes);
    ModuleEntry value(ModuleId::kBloom, {},
                      ReadModuleValue(rdb::EncodeModuleId(format.name, format.version), &reader).release());
    CHECK_NE(value.bytes().empty(), reader.status().ok());
    if (!value.bytes().empty()) Exercise(value);
  }
  const auto dump = ValkeyFilterDump::Parse(input);
  if (!dump && !BloomHeader::IsValid(input)) return;
  ModuleEntry value(ModuleId::kBloom);
  BloomFilter::Create(value, dump ? dump->header : input);
  Exercise(value);
}

}  // namespace
}  // namespace skein::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::storage::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
