#include "storage/algebra/sort.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <string>

#include "storage/keyspace/list.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"

namespace skein::storage {
namespace {

// A number up to the end or to a zero byte, as Redis reads it.
bool ReadScore(std::string_view text, double* score) {
  const std::string copy(text);
  char* end;
  errno = 0;
  *score = std::strtod(copy.c_str(), &end);
  return *end == '\0' && errno != ERANGE && !std::isnan(*score);
}

// Below 0, 0 or above: in this order.
int CompareItems(const SortItem& a, const SortItem& b, bool alphabetic) {
  if (!alphabetic) {
    if (a.score != b.score) return a.score < b.score ? -1 : 1;
    return a.element.compare(b.element);
  }
  if (a.weight.has_value() != b.weight.has_value()) return a.weight.has_value() ? 1 : -1;
  return a.weight.has_value() ? a.weight->compare(*b.weight) : 0;
}

}  // namespace

bool SortItem::SetWeight(std::optional<std::string_view> text, SortOrder order) {
  if (order.alphabetic) weight = text;
  return order.alphabetic || !text.has_value() || ReadScore(*text, &score);
}

size_t CountSortItems(const Entry& entry) {
  if (entry.type() == ValueType::kSet) return Set(entry).size();
  return entry.type() == ValueType::kList ? List(entry).size() : SortedSet(entry).size();
}

std::vector<SortItem> ReadSortItems(const Entry* entry, size_t begin, size_t end, KeptTexts* texts) {
  std::vector<SortItem> items;
  if (begin == end) return items;
  items.reserve(end - begin);
  const auto add = [&](std::string_view text) { items.push_back({texts->Keep(text), 0, std::nullopt}); };
  if (entry->type() == ValueType::kSet) {
    Set(*entry).ForEach(add);
  } else if (entry->type() == ValueType::kSortedSet) {
    SortedSet(*entry).ForEach({begin, end}, /*backwards=*/false,
                              [&](const ScoredMember& scored) { add(scored.member); });
  } else {
    List(*entry).ForEach(begin, end, [&](const ListElement& element) {
      ListElement::Scratch scratch;
      add(element.text(&scratch));
      return true;
    });
  }
  return items;
}

void SortItems(SortOrder order, size_t begin, size_t end, std::vector<SortItem>* items) {
  const auto before = [order](const SortItem& a, const SortItem& b) {
    const int sign = CompareItems(a, b, order.alphabetic);
    return order.descending ? sign > 0 : sign < 0;
  };
  if (begin == 0 && end == items->size()) {
    std::stable_sort(items->begin(), items->end(), before);
  } else {
    std::partial_sort(items->begin(), items->begin() + static_cast<ptrdiff_t>(end), items->end(), before);
  }
}

}  // namespace skein::storage
