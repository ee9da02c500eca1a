// How sorting, grouping and counting distinct values see a field of the schema. Expressions see it as it is stored.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_ITEM_RULE_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_ITEM_RULE_H_

#include <optional>

#include "absl/functional/function_ref.h"
#include "storage/search/aggregate/value.h"
#include "storage/search/text/words.h"

namespace skein::storage::search::aggregate {

struct ItemRule {
  // Like Value::ForEachItem, for the items that the rule makes of the value.
  void ForEachItem(const Value& value, absl::FunctionRef<bool(const Value&)> visit) const;
  void AppendSortKey(const Value& value, bool descending, std::string* out) const;

  bool lower_case = false;
  std::optional<char> separator = {};  // of a TAG field; sorting ignores it
  std::optional<Spelling> tags = {};  // With `lower_case`, tags that match each other are one item. Sorting ignores it.
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_ITEM_RULE_H_
