#include "storage/search/aggregate/item_rule.h"

namespace skein::storage::search::aggregate {

void ItemRule::ForEachItem(const Value& value, absl::FunctionRef<bool(const Value&)> visit) const {
  value.ForEachItem([&](const Value& item) {
    if (item.kind() != Value::Kind::kString || (!lower_case && !separator)) return visit(item);
    bool visited = false, more = true;
    const auto visit_text = [&](std::string_view text) {
      visited = true;
      more = visit(Value::String(!lower_case ? std::string(text) : tags ? NormalizeTag(text, *tags) : FoldCase(text)));
    };
    if (separator) {
      ForEachTag(item.string(), *separator, [&](std::string_view tag) {
        if (more && !tag.empty()) visit_text(tag);
      });
    }
    if (!visited) visit_text(item.string());
    return more;
  });
}

void ItemRule::AppendSortKey(const Value& value, bool descending, std::string* out) const {
  if (!lower_case) return value.AppendSortKey(descending, out);
  Value first;
  ItemRule{.lower_case = true}.ForEachItem(value, [&first](const Value& item) {
    first = item;
    return false;
  });
  first.AppendSortKey(descending, out);
}

}  // namespace skein::storage::search::aggregate
