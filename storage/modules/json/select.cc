#include "storage/modules/json/select.h"

#include <algorithm>
#include <compare>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "storage/modules/json/pattern.h"

namespace skein::storage::json {
namespace {

// A deep match takes more memory, so it counts as several.
constexpr size_t kMaxMatches = 4'000'000, kLevelsPerMatch = 8;
constexpr size_t kMaxEvaluationDepth = 2 * kMaxLoadedDepth + 2;
constexpr size_t kMaxCachedPatterns = 16;
// Of one search by a regular expression: about the time limit, for the slowest ones.
constexpr size_t kMaxSearchWork = 3'000'000;
// Bytes that are scanned for one unit of work.
constexpr size_t kBytesPerUnit = 64;

// The child for a name or index.
std::optional<Value> ChildOf(const Value& value, const Selector& selector, uint32_t* position) {
  const Type type = value.type();
  if (selector.kind == Selector::Kind::kName)
    return type == Type::kObject ? value.Find(selector.name, position) : std::nullopt;
  if (type != Type::kArray) return std::nullopt;
  const int64_t index = selector.index < 0 ? selector.index + value.size() : selector.index;
  if (index < 0 || index > UINT32_MAX) return std::nullopt;
  *position = index;
  return value.At(*position);
}

std::partial_ordering OrderOfNumbers(const Value& left, const Value& right) {
  const Number a = left.number(), b = right.number();
  if (a.integer && b.integer) return *a.integer <=> *b.integer;
  if (a.real != b.real || !left.is_integer() || !right.is_integer()) return a.real <=> b.real;
  // Unsigned integers that round to the same double.
  return std::pair(left.text_size(), left.text()) <=> std::pair(right.text_size(), right.text());
}

std::partial_ordering OrderOf(const Value& left, const Value& right) {
  if (left.type() != right.type() || left.is_container()) return std::partial_ordering::unordered;
  if (left.type() == Type::kNumber) return OrderOfNumbers(left, right);
  if (left.type() != Type::kString) return left.text() <=> right.text();
  std::string left_buffer, right_buffer;
  return left.string(&left_buffer) <=> right.string(&right_buffer);
}

class Evaluator {
 public:
  Evaluator(const Path& path, const Value& root, WorkBudget* budget) : path_(path), root_(root), budget_(*budget) {}

  std::string_view Run(MatchVisitor visit) {
    Walk(path_.selectors(), root_, [&](const Value& value) {
      return Retain(1 + location_.size() / kLevelsPerMatch) && SpendOnLocation() && visit({value, location_});
    });
    return error_;
  }

 private:
  // This and the Walk methods return false to end the walk.
  using Found = absl::FunctionRef<bool(const Value&)>;
  using Steps = std::span<const Selector>;
  using Values = absl::InlinedVector<Value, 1>;

  bool Fail(std::string_view error) {
    error_ = error;
    return false;
  }
  bool Spend(size_t units) { return error_.empty() && (budget_.Spend(units) || Fail(WorkBudget::kExceeded)); }
  bool SpendOnLocation() {
    return error_.empty() && (budget_.SpendUntimed(location_.size() / 4) || Fail(WorkBudget::kExceeded));
  }
  bool Retain(size_t matches) {
    return (retained_ += matches) <= kMaxMatches || !budget_.limited() ||
           Fail("the JSON path matches too many values; select them in parts, for example with slices");
  }

  bool Walk(Steps steps, const Value& value, Found found) {
    if (steps.empty()) return found(value);
    if (!value.is_container()) return true;
    const size_t step_size = steps.front().step_size;
    for (const Selector& selector : steps.first(step_size)) {
      if (!Spend(1 + (std::min(value.extent(), kBlockBytes) + selector.name.size()) / kBytesPerUnit) ||
          !WalkSelector(selector, steps.subspan(step_size), value, found)) {
        return false;
      }
    }
    return !steps.front().recursive || WalkChildren(nullptr, steps, value, found);
  }

  bool WalkChild(uint32_t position, Steps rest, const Value& child, Found found) {
    // The paths in filters extend the location too, so this bounds the stack.
    if (location_.size() == kMaxEvaluationDepth) return Fail(WorkBudget::kExceeded);
    location_.push_back(position);
    const bool more = Walk(rest, child, found);
    location_.pop_back();
    return more;
  }

  // With its punctuation.
  static size_t ItemBytes(std::string_view name, const Value& item) {
    return name.size() + item.extent() + (name.empty() ? 1 : 4);
  }
  bool SpendOnItem(std::string_view name, const Value& item) {
    return Spend(1 + (name.size() + (item.is_large() ? 0 : item.extent())) / (4 * kBytesPerUnit));
  }

  bool WalkChildren(const Filter* filter, Steps rest, const Value& value, Found found) {
    uint32_t next = 0;
    WorkBudget::Part passed(&budget_);
    return value.ForEach([&](std::string_view name, const Value& child) {
      passed.Extend(ItemBytes(name, child));
      const uint32_t position = next++;
      const bool selected = filter == nullptr || Holds(*filter, child);
      return SpendOnItem(name, child) && (!selected || WalkChild(position, rest, child, found));
    });
  }

  bool WalkSelector(const Selector& selector, Steps rest, const Value& value, Found found) {
    if (selector.kind == Selector::Kind::kWildcard) return WalkChildren(nullptr, rest, value, found);
    if (selector.kind == Selector::Kind::kFilter)
      return WalkChildren(&path_.filter(selector.index), rest, value, found);
    if (selector.kind == Selector::Kind::kSlice)
      return value.type() != Type::kArray || WalkSlice(selector, rest, value, found);
    uint32_t position = 0;
    const std::optional<Value> child = ChildOf(value, selector, &position);
    if (!child) return true;
    WorkBudget::Part part(&budget_);
    part.Extend(child->extent());
    return WalkChild(position, rest, *child, found);
  }

  bool WalkSlice(const Selector& slice, Steps rest, const Value& array, Found found) {
    const int64_t size = array.size();
    const auto bound = [size](int64_t index) { return std::clamp<int64_t>(index < 0 ? index + size : index, 0, size); };
    const int64_t first = bound(slice.index), end = bound(slice.end);
    int64_t position = first;
    bool more = true;
    WorkBudget::Part passed(&budget_);
    const auto visit = [&](std::string_view name, const Value& child) {
      passed.Extend(ItemBytes(name, child));
      more = SpendOnItem(name, child) &&
             ((position - first) % slice.stride != 0 || WalkChild(position, rest, child, found));
      return more && ++position < end;
    };
    if (first < end) array.ForEach(visit, first);
    return more;
  }

  // Returns the size of the values.
  size_t CollectFromRoot(Steps steps, Values* values) {
    size_t bytes = 0;
    Walk(steps, root_, [&](const Value& value) {
      bytes += ItemBytes({}, values->emplace_back(value.Measured()));
      return Retain(1);
    });
    return bytes;
  }

  // Whether `test` holds for one of the operand's values.
  bool AnyOf(const Operand& operand, const Value& current, Found test) {
    if (!operand.literal.empty()) return test(Value(operand.literal));
    if (!operand.from_root) return !Walk(operand.path, current, [&](const Value& value) { return !test(value); });
    const auto cached = root_operands_.try_emplace(&operand);
    Values& values = cached.first->second;
    if (cached.second) budget_.FetchIntoParts([&] { return CollectFromRoot(operand.path, &values); });
    return std::any_of(values.begin(), values.end(),
                       [&](const Value& value) { return !error_.empty() || test(value); });
  }

  // The result means nothing after an error.
  bool Holds(const Filter& filter, const Value& current) {
    if (!Spend(1)) return false;
    const auto holds = [&](uint32_t term) { return Holds(path_.filter(term), current); };
    if (filter.kind == Filter::Kind::kOr) return std::any_of(filter.terms.begin(), filter.terms.end(), holds);
    if (filter.kind == Filter::Kind::kAnd) return std::all_of(filter.terms.begin(), filter.terms.end(), holds);
    if (filter.kind == Filter::Kind::kNot) return !holds(filter.terms.front());
    const bool any = AnyOf(filter.left, current, [&](const Value& left) {
      return filter.kind == Filter::Kind::kExists || AnyOf(filter.right, current, [&](const Value& right) {
               return Compare(filter.kind, left.Measured(), right.Measured());
             });
    });
    return any != (filter.kind == Filter::Kind::kNotEqual);
  }

  // Treats kNotEqual as kEqual.
  bool Compare(Filter::Kind kind, const Value& left, const Value& right) {
    if (!Spend(1) || left.type() != right.type()) return false;
    if (kind == Filter::Kind::kMatches) return left.type() == Type::kString && MatchesPattern(left, right);
    const bool equality = kind == Filter::Kind::kEqual || kind == Filter::Kind::kNotEqual;
    if (left.is_container())
      return equality && Spend(std::min(left.text_size(), right.text_size())) && left.Equals(right);
    if (!Spend((left.text_size() + right.text_size()) / kBytesPerUnit)) return false;
    const std::partial_ordering order = OrderOf(left, right);
    if (std::is_eq(order)) return kind != Filter::Kind::kLess && kind != Filter::Kind::kGreater;
    if (std::is_lt(order)) return kind == Filter::Kind::kLess || kind == Filter::Kind::kLessOrEqual;
    return kind == Filter::Kind::kGreater || kind == Filter::Kind::kGreaterOrEqual;
  }

  bool MatchesPattern(const Value& subject, const Value& pattern) {
    constexpr std::string_view kTooComplex = "the regular expression in the JSON path is too large";
    if (pattern.size() > Pattern::kMaxBytes) return Fail(kTooComplex);
    std::string buffer;
    const std::string_view source = pattern.string(&buffer);
    auto compiled = patterns_.find(source);
    if (compiled == patterns_.end()) {
      if (patterns_.size() == kMaxCachedPatterns) patterns_.erase(patterns_.begin());
      compiled = patterns_.try_emplace(std::string(source), source).first;
      if (!Spend(compiled->second.compile_work())) return false;
    }
    if (compiled->second.too_large()) return Fail(kTooComplex);
    const std::string_view text = subject.string(&buffer);
    const size_t work = compiled->second.SearchWork(text.size());
    // The time limit cannot interrupt a search. One of at most a unit per byte is fast at any length.
    if (budget_.limited() && work > std::max(kMaxSearchWork, text.size())) return Fail(WorkBudget::kExceeded);
    return Spend(work) && compiled->second.Search(text);
  }

  const Path& path_;
  const Value& root_;
  WorkBudget& budget_;
  Location location_;
  std::map<const Operand*, Values> root_operands_;
  size_t retained_ = 0;
  std::map<std::string, Pattern, std::less<>> patterns_;
  std::string_view error_;
};

}  // namespace

[[gnu::flatten]] bool Descend(std::span<const Selector> selectors, Match* match) {
  for (const Selector& selector : selectors) {
    const std::optional<Value> child = ChildOf(match->value, selector, &match->location.emplace_back());
    if (!child) return false;
    match->value = *child;
  }
  return true;
}

bool MayRepeat(const Path& path) {
  const auto steps = path.selectors();
  return std::any_of(steps.begin(), steps.end(), [](const Selector& step) { return step.step_size > 1; }) ||
         std::count_if(steps.begin(), steps.end(), [](const Selector& step) { return step.recursive; }) > 1;
}

std::string_view SelectEach(const Path& path, const Value& root, WorkBudget* budget, MatchVisitor visit) {
  return Evaluator(path, root, budget).Run(visit);
}

std::string_view Select(const Path& path, const Value& root, WorkBudget* budget, Matches* matches) {
  if (!path.is_static()) {
    return SelectEach(path, root, budget, [matches](const Match& match) {
      matches->push_back(match);
      return true;
    });
  }
  if (!Descend(path.selectors(), &matches->emplace_back(root))) matches->pop_back();
  return {};
}

}  // namespace skein::storage::json
