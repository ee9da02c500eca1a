// Reads any bytes as an encoding version and the index definitions of Redis. Whatever the reader accepts must be a
// valid definition in canonical form.
#include <cstdint>
#include <string_view>
#include <vector>

#include "glog/logging.h"
#include "storage/rdb/redis_index_reader.h"
#include "storage/search/schema/definition.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace storage = skein::storage;
  if (size == 0) return 0;
  storage::RdbInput input(std::string_view(reinterpret_cast<const char*>(data) + 1, size - 1));
  storage::RdbReader reader(&input, /*max_string=*/300);  // Case folding cannot make such a stop word too long.
  storage::RedisIndexes indexes;
  const bool read = storage::ReadRedisIndexes(data[0], &reader, &indexes);
  CHECK_EQ(read, reader.status().ok());
  for (const auto& [name, index] : indexes.usable) {
    const std::vector<std::string_view> words(index->arguments.begin(), index->arguments.end());
    const auto definition = storage::search::ParseCreate(words);
    CHECK(definition.ok()) << definition.status();
    CHECK(!definition->stop_words.is_default() || storage::search::CanonicalArguments(*definition) == index->arguments);
  }
  return 0;
}
