// The list of retained files.
#include <cstddef>
#include <cstdint>

#include "storage/folder/retained_logs.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::storage::ParseGenerations({reinterpret_cast<const char*>(data), size}).IgnoreError();
  return 0;
}
