// Any text as the manifest of a backup: it is refused, or it can be written and read again.
#include <cstdint>
#include <string>

#include "glog/logging.h"
#include "ops/admin/data/manifest.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using skein::admin::BackupManifest;
  const std::string text(reinterpret_cast<const char*>(data), size);
  for (const std::string& candidate : {text, text + "sha256 " + skein::admin::Sha256().Add(text).Finish() + "\n"}) {
    const auto manifest = BackupManifest::Parse(candidate);
    if (manifest.ok()) CHECK(BackupManifest::Parse(manifest->Text()).ok());
  }
  return 0;
}
