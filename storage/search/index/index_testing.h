// Builds indexes for tests. Invalid arguments end the process.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_INDEX_TESTING_H_
#define SKEIN_STORAGE_SEARCH_INDEX_INDEX_TESTING_H_

#include <string_view>
#include <utility>
#include <vector>

#include "storage/search/index/index.h"
#include "storage/search/index/reader.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search {

using TestHash = std::vector<std::pair<std::string_view, std::string_view>>;

// The document gets the slot of its key.
void PutHash(Index& index, std::string_view key, const TestHash& hash, UnixMillis expire_at = kNoExpiry);
void PutJson(Index& index, std::string_view key, std::string_view text, UnixMillis expire_at = kNoExpiry);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_INDEX_TESTING_H_
