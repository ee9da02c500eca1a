#include "storage/shard/string_runs.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace skein::storage {
namespace {

using StringCell = std::array<char, kCellBytes>;

// The result is `*scratch` or static.
const StringCell& CellOf(const Entry* base, size_t offset, StringCell* scratch) {
  static constexpr StringCell kZeros = {};
  const size_t size = base == nullptr ? 0 : base->string_size();
  if (offset >= size) return kZeros;
  char* end = scratch->data();
  base->ForEachPart(offset, std::min(kCellBytes, size - offset),
                    [&end](std::string_view part) { end += part.copy(end, part.size()); });
  std::fill(end, scratch->data() + kCellBytes, '\0');
  return *scratch;
}

// The part of `text` from the first difference in the cell at `first` to the last one in the cell at `last`.
StringRun TrimmedRun(std::string_view text, const Entry* base, size_t first, size_t last) {
  StringCell scratch;
  size_t begin = first, end = std::min(last + kCellBytes, text.size());
  for (const StringCell& cell = CellOf(base, first, &scratch); text[begin] == cell[begin - first];) ++begin;
  for (const StringCell& cell = CellOf(base, last, &scratch); text[end - 1] == cell[end - 1 - last];) --end;
  return {begin, text.substr(begin, end - begin)};
}

}  // namespace

bool IsSameCell(std::string_view text, const Entry* base, size_t offset) {
  StringCell scratch;
  const std::string_view cell = text.substr(offset, kCellBytes);
  return std::memcmp(cell.data(), CellOf(base, offset, &scratch).data(), cell.size()) == 0;
}

std::optional<StringRuns> ChangedRuns(std::string_view text, const Entry* base, size_t key_size, size_t budget) {
  StringRuns found;
  for (size_t at = 0; at < text.size(); at += kCellBytes) {
    if (IsSameCell(text, base, at)) continue;
    const size_t first = at;
    found.cost += key_size;
    do {
      found.cost += kCellBytes;
      if (found.cost > budget) return std::nullopt;
      at += kCellBytes;
    } while (at < text.size() && !IsSameCell(text, base, at));
    found.runs.push_back(TrimmedRun(text, base, first, at - kCellBytes));
  }
  return found;
}

}  // namespace skein::storage
