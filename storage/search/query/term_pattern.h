// Patterns that select words or tags from a sorted dictionary.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_TERM_PATTERN_H_
#define SKEIN_STORAGE_SEARCH_QUERY_TERM_PATTERN_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/search/index/types.h"
#include "storage/search/query/query_budget.h"

namespace skein::storage::search {

// This limit applies to every kind of pattern except kExact and kPrefix.
inline constexpr size_t kMaxTermPatternBytes = 256;

struct TermPattern {
  enum class Kind : uint8_t { kExact, kPrefix, kSuffix, kInfix, kWildcard, kFuzzy };

  Kind kind = Kind::kExact;
  // In a wildcard, `?` stands for one character and `*` for any number, unless a backslash precedes them.
  std::string text = {};
  uint8_t edits = 0;  // kFuzzy: the greatest Levenshtein distance, in characters
};

// Visits the terms of a dictionary from `first` on, in the order of their bytes.
using DictionaryScan = absl::FunctionRef<void(std::string_view first, TermVisitor visit)>;

// Visits the matching terms in order, until `visit` returns false or the budget fails. Only kExact matches "".
void ExpandPattern(const TermPattern& pattern, DictionaryScan scan, QueryBudget& budget, TermVisitor visit);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_TERM_PATTERN_H_
