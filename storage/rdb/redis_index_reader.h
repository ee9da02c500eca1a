// Reads the index definitions that the search module of Redis saves as auxiliary data. README.md has the layout.
#ifndef SKEIN_STORAGE_RDB_REDIS_INDEX_READER_H_
#define SKEIN_STORAGE_RDB_REDIS_INDEX_READER_H_

#include <cstdint>
#include <string_view>

#include "storage/rdb/reader.h"
#include "storage/rdb/redis_index.h"

namespace skein::storage {

inline constexpr std::string_view kRedisSearchModule = "ft_index0";

// Reads what follows the module's ID, up to the end mark. An index of an unknown layout is left out, together with all
// later ones. Returns false only if the data could not even be skipped; reader->status() then says why.
bool ReadRedisIndexes(uint32_t version, RdbReader* reader, RedisIndexes* indexes);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_REDIS_INDEX_READER_H_
