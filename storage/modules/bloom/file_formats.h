// Bloom filters as Redis and Valkey save them. The layouts are in ../README.md.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_FILE_FORMATS_H_
#define SKEIN_STORAGE_MODULES_BLOOM_FILE_FORMATS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/modules/bloom/filter.h"
#include "storage/modules/module_type.h"

namespace skein::storage {

bool LoadRedisFilter(ModuleReader& in, ModuleValue& value);
bool LoadValkeyFilter(ModuleReader& in, ModuleValue& value);
// In the format of the vendor whose hashing it has.
void SaveBloomFilter(const BloomFilter& filter, ModuleWriter& out);

// The argument of BF.LOAD, which Valkey writes when it rewrites an AOF as commands.
struct ValkeyFilterDump {
  static std::optional<ValkeyFilterDump> Parse(std::string_view dump);

  std::string header;
  std::vector<std::string_view> bitmaps;  // by layer
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_FILE_FORMATS_H_
