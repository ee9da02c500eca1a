// Finds the parts in which a string differs from another or from zeros, so that a few SETRANGE effects can stand for
// it.
#ifndef SKEIN_STORAGE_SHARD_STRING_RUNS_H_
#define SKEIN_STORAGE_SHARD_STRING_RUNS_H_

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/keyspace/entry.h"

namespace skein::storage {

struct StringRun {
  size_t offset;
  std::string_view bytes;
};

struct StringRuns {
  std::vector<StringRun> runs;  // ascending
  size_t cost = 0;              // of their effects, in bytes
};

// Strings are compared in cells. An effect takes about as long as logging and storing one, so shorter gaps do not end a
// run.
inline constexpr size_t kCellBytes = 256;

// Whether the cell of `text` that starts at `offset` is the same in `base`, a string that continues with zeros. Null
// stands for the empty string.
bool IsSameCell(std::string_view text, const Entry* base, size_t offset);

// The runs of `text` that cover every difference from `base`. Nothing if their effects, each with a key of `key_size`,
// cost more than `budget`.
std::optional<StringRuns> ChangedRuns(std::string_view text, const Entry* base, size_t key_size, size_t budget);

// The same for the bytes other than zero, if they cost at most half as much as the string.
inline std::optional<StringRuns> SparseRuns(std::string_view text, size_t key_size) {
  return ChangedRuns(text, nullptr, key_size, text.size() / 2);
}

// Written at the last offset, it gives a string that ends in zeros its size.
inline constexpr std::string_view kZeroByte("\0", 1);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STRING_RUNS_H_
