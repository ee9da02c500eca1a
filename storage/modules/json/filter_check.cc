#include "storage/modules/json/filter_check.h"

#include <string_view>

#include "storage/modules/json/pattern.h"
#include "storage/modules/json/value.h"
#include "storage/modules/json/work_budget.h"

namespace skein::storage::json {
namespace {

std::string CheckPatternLiteral(const Value& literal, WorkBudget* budget) {
  if (literal.type() != Type::kString) return std::string(Pattern::kInvalid) + ": it must be a string";
  if (literal.size() > Pattern::kMaxBytes) return std::string(Pattern::kTooLarge);
  std::string buffer;
  const Pattern pattern(literal.string(&buffer));
  if (pattern.too_large()) return std::string(Pattern::kTooLarge);
  if (!pattern.valid()) return std::string(Pattern::kInvalid) + ": " + pattern.error();
  return budget->Spend(pattern.compile_work()) ? "" : std::string(WorkBudget::kExceeded);
}

}  // namespace

std::string CheckFilters(const Path& path) {
  WorkBudget budget(0);
  for (const Filter& filter : path.filters()) {
    // A literal always exists, so [?(false)] would select everything.
    if (filter.kind == Filter::Kind::kExists && !filter.left.literal.empty() && filter.left.literal != "true")
      return "a condition in the JSON path is only a literal; compare it with a value";
    if (filter.kind != Filter::Kind::kMatches || filter.right.literal.empty()) continue;
    if (std::string error = CheckPatternLiteral(Value(filter.right.literal), &budget); !error.empty()) return error;
  }
  return {};
}

}  // namespace skein::storage::json
