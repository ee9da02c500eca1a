// Finds the parts of a string that are not zero, so that a few SETRANGE effects can stand for a sparse bitmap.
#ifndef SKEIN_STORAGE_SHARD_SPARSE_STRING_H_
#define SKEIN_STORAGE_SHARD_SPARSE_STRING_H_

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

namespace skein::storage {

struct StringRun {
  size_t offset;
  std::string_view bytes;
};

// Ascending runs that cover every byte other than zero. Nothing unless their effects, each with a key of `key_size`,
// cost at most half as much as the string.
std::optional<std::vector<StringRun>> SparseRuns(std::string_view text, size_t key_size);

// Written at the last offset, it gives a string that ends in zeros its size.
inline constexpr std::string_view kZeroByte("\0", 1);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SPARSE_STRING_H_
