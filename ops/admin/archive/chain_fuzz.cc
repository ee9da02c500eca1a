// The manifest of a segment, behind a valid checksum.
#include <cstddef>
#include <cstdint>

#include "ops/admin/archive/timeline.h"
#include "ops/admin/data/manifest.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace admin = skein::admin;
  const std::string text = "skein-changes 1\n" + std::string(reinterpret_cast<const char*>(data), size) + "\n";
  const auto chain = admin::Chain::Parse(text + "sha256 " + admin::Sha256().Add(text).Finish() + "\n");
  if (chain.ok()) admin::Timeline({&*chain, 1}).Restorable();
  return 0;
}
