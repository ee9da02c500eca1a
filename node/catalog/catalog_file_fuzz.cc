// Decodes the input as a catalog file, and also as the payloads of records with correct checksums.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "glog/logging.h"
#include "node/catalog/catalog_file.h"

namespace skein::node {
namespace {

void Decode(const std::string& records) {
  const auto saved = DecodeCatalogFile(std::string(kCatalogMagic) + records);
  if (!saved.ok()) return;
  const std::string whole = saved->Whole().SerializeAsString();
  const auto again = DecodeCatalogFile(std::string(kCatalogMagic) + EncodeCatalogRecord(whole));
  CHECK(again.ok() && again->Whole().SerializeAsString() == whole);
}

}  // namespace
}  // namespace skein::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  skein::node::Decode(std::string(input));
  std::string records;
  while (!input.empty()) {
    const std::string_view payload = input.substr(1, static_cast<uint8_t>(input[0]));
    input.remove_prefix(1 + payload.size());
    records += skein::node::EncodeCatalogRecord(payload);
  }
  skein::node::Decode(records);
  return 0;
}
