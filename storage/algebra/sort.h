// The elements of a list, set or sorted set in the order of SORT. Pure.
#ifndef SKEIN_STORAGE_ALGEBRA_SORT_H_
#define SKEIN_STORAGE_ALGEBRA_SORT_H_

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/keyspace/entry.h"
#include "storage/values/kept_texts.h"

namespace skein::storage {

struct SortOrder {
  bool alphabetic = false;
  bool descending = false;
};

struct SortItem {
  // Sets the sort key. Returns false if the sort is numeric and the text is not a number.
  bool SetWeight(std::optional<std::string_view> text, SortOrder order);

  std::string_view element;
  double score = 0;
  std::optional<std::string_view> weight;  // what is compared alphabetically
};

inline bool IsSortable(const Entry& entry) {
  return entry.type() == ValueType::kList || entry.type() == ValueType::kSet || entry.type() == ValueType::kSortedSet;
}
size_t CountSortItems(const Entry& entry);

// The elements [begin, end), which for a set must be all. `entry` may be null if there are none.
std::vector<SortItem> ReadSortItems(const Entry* entry, size_t begin, size_t end, KeptTexts* texts);

// A partial sort: only the positions [begin, end) get their final items.
void SortItems(SortOrder order, size_t begin, size_t end, std::vector<SortItem>* items);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_SORT_H_
