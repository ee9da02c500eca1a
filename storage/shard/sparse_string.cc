#include "storage/shard/sparse_string.h"

#include <algorithm>
#include <cstring>

namespace skein::storage {

std::optional<std::vector<StringRun>> SparseRuns(std::string_view text, size_t key_size) {
  // An effect takes about as long as logging and storing this many bytes. Shorter gaps do not end a run.
  constexpr size_t kCell = 256;
  static constexpr char kZeros[kCell] = {};
  const auto is_zero = [text](size_t at) {
    return std::memcmp(text.data() + at, kZeros, std::min(sizeof(kZeros), text.size() - at)) == 0;
  };
  std::vector<StringRun> runs;
  size_t cost = 0;
  for (size_t at = 0; at < text.size(); at += kCell) {
    if (is_zero(at)) continue;
    const size_t begin = text.find_first_not_of('\0', at);
    cost += key_size;
    for (; at < text.size() && !is_zero(at); at += kCell) {
      cost += kCell;
      if (cost > text.size() / 2) return std::nullopt;
    }
    runs.push_back({begin, text.substr(begin, text.find_last_not_of('\0', at - 1) + 1 - begin)});
  }
  return runs;
}

}  // namespace skein::storage
