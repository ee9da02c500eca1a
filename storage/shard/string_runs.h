// Finds the parts of a string that are not zeros, so that a few SETRANGE effects can stand for it.
#ifndef SKEIN_STORAGE_SHARD_STRING_RUNS_H_
#define SKEIN_STORAGE_SHARD_STRING_RUNS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/base/types.h"

namespace skein::storage {

class WriteContext;

struct StringRun {
  size_t offset;
  std::string_view bytes;
};

// Ascending runs that cover every byte other than zero. Nothing if their effects, each with a key of `key_size`, would
// take more than half as much space as the string.
std::optional<std::vector<StringRun>> SparseRuns(std::string_view text, size_t key_size);

// Written at the last offset, it gives a string that ends in zeros its size.
inline constexpr std::string_view kZeroByte("\0", 1);

// Stores a long string as its runs, which count as one change. False, without storing it, if it is not sparse.
bool StoreSparseString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                       std::string_view event);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STRING_RUNS_H_
