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

// The other servers treat every number beyond 64 bits as a double.
std::partial_ordering OrderOfRoundedNumbers(const Value& left, const Value& right) {
  const Number a = left.number(), b = right.number();
  if (a.integer && b.integer) return *a.integer <=> *b.integer;
  if (a.real != b.real || !left.is_integer() || !right.is_integer()) return a.real <=> b.real;
  // Unsigned integers that round to the same double.
  return std::pair(left.text_size(), left.text()) <=> std::pair(right.text_size(), right.text());
}

std::partial_ordering OrderOf(const Value& left, const Value& right, Semantics semantics) {
  if (left.type() != right.type() || left.is_container()) return std::partial_ordering::unordered;
  if (left.type() == Type::kNumber) {
    if (semantics != Semantics::kSkein) return OrderOfRoundedNumbers(left, right);
    return CompareNumbers(left.text(), right.text());
  }
  if (left.type() != Type::kString) return left.text() <=> right.text();
  std::string left_buffer, right_buffer;
  return left.string(&left_buffer) <=> right.string(&right_buffer);
}

// The operands that valkey-json has: a literal, a path from the root, @, @.name, @.name[index] and @.name[filter].
bool IsValkeyOperand(const Operand& operand) {
  const Selectors& steps = operand.path;
  if (operand.from_root || steps.empty()) return true;
  const auto is_plain = [](const Selector& step) { return !step.recursive && step.step_size == 1; };
  return steps[0].kind == Selector::Kind::kName && std::all_of(steps.begin(), steps.end(), is_plain) &&
         (steps.size() == 1 ||
          (steps.size() == 2 && (steps[1].kind == Selector::Kind::kIndex || steps[1].kind == Selector::Kind::kFilter)));
}

// In one branch of a path, valkey-json silently ends a union of indexes at an element that the later steps do not fit.
bool HasInnerIndexUnion(std::span<const Selector> steps) {
  bool branched = false;
  for (; !steps.empty(); steps = steps.subspan(steps[0].step_size)) {
    const Selector& step = steps[0];
    branched = branched || step.recursive;
    if (branched && step.kind == Selector::Kind::kIndex && step.step_size > 1 && step.step_size < steps.size())
      return true;
    branched = branched || step.step_size > 1 || step.kind > Selector::Kind::kIndex;
  }
  return false;
}

class Evaluator {
 public:
  Evaluator(const Path& path, const Value& root, WorkBudget* budget, Semantics semantics)
      : path_(path), root_(root), budget_(*budget), semantics_(semantics), valkey_(semantics == Semantics::kValkey) {}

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
    if (!value.is_container() && (!valkey_ || steps.front().recursive)) return true;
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
      const bool selected =
          filter == nullptr || (valkey_ ? HoldsInValkey(*filter, child, /*element=*/true) : Holds(*filter, child));
      return SpendOnItem(name, child) && (!selected || WalkChild(position, rest, child, found));
    });
  }

  bool WalkSelector(const Selector& selector, Steps rest, const Value& value, Found found) {
    if (valkey_) {
      if (selector.kind == Selector::Kind::kFilter)
        return WalkValkeyFilter(path_.filter(selector.index), rest, value, found);
      // A wildcard directly before a filter has no effect.
      const bool before_filter = !rest.empty() && rest[0].kind == Selector::Kind::kFilter && !rest[0].recursive;
      if (selector.kind == Selector::Kind::kWildcard && before_filter) return Walk(rest, value, found);
      if (!value.is_container()) return true;
    }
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

  // valkey-json tests the elements of an array, but any other value itself.
  bool WalkValkeyFilter(const Filter& filter, Steps rest, const Value& value, Found found) {
    if (value.type() == Type::kArray) return WalkChildren(&filter, rest, value, found);
    if (rest.size() > kMaxEvaluationDepth) return Fail(WorkBudget::kExceeded);  // such steps do not extend the location
    const bool selected = HoldsInValkey(filter, value, /*element=*/false);
    return error_.empty() && (!selected || Walk(rest, value, found));
  }

  // Unlike Holds, it evaluates all terms, because an error in any of them ends the filter.
  bool HoldsInValkey(const Filter& filter, const Value& current, bool element) {
    using Kind = Filter::Kind;
    if (filter.kind == Kind::kOr || filter.kind == Kind::kAnd) {
      size_t holding = 0;
      for (const uint32_t term : filter.terms) holding += HoldsInValkey(path_.filter(term), current, element) ? 1 : 0;
      return filter.kind == Kind::kOr ? holding != 0 : holding == filter.terms.size();
    }
    if (filter.kind == Kind::kNot || filter.kind == Kind::kMatches || !IsValkeyOperand(filter.left) ||
        !IsValkeyOperand(filter.right)) {
      return Fail(kUnlikeValkey);
    }
    const std::optional<Value> left = ValkeyOperand(filter.left, current, element);
    if (filter.kind == Kind::kExists) return left.has_value();
    const std::optional<Value> right = ValkeyOperand(filter.right, current, element);
    // Even != needs two scalars of the same type.
    if (!left || !right || left->type() != right->type() || left->is_container()) return false;
    if (left->type() == Type::kNull) return filter.kind == Kind::kEqual;
    return Compare(filter.kind, *left, *right) != (filter.kind == Kind::kNotEqual);
  }

  std::optional<Value> ValkeyOperand(const Operand& operand, const Value& current, bool element) {
    std::optional<Value> result;
    const bool relative = operand.literal.empty() && !operand.from_root;
    uint32_t position = 0;
    if (relative && operand.path.size() == 2) {
      const std::optional<Value> member = ChildOf(current, operand.path[0], &position);
      if (!element || !member || member->type() != Type::kArray) return result;
    }
    // Of an object that is tested itself, @ is the member with an empty name.
    if (relative && operand.path.empty() && !element && current.type() == Type::kObject)
      return current.Find("", &position);
    size_t count = 0;
    AnyOf(operand, current, [&](const Value& value) {
      result = value.Measured();
      return ++count > 1;
    });
    if (operand.from_root && count != 1) Fail(kUnlikeValkey);
    return result;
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
    // A negation would otherwise select everything because of a misspelled path.
    if (filter.kind == Filter::Kind::kMatches && filter.right.from_root && semantics_ == Semantics::kSkein &&
        !AnyOf(filter.right, current, [](const Value&) { return true; })) {
      return error_.empty() && Fail(Pattern::kInvalid);
    }
    const bool any = AnyOf(filter.left, current, [&](const Value& left) {
      return filter.kind == Filter::Kind::kExists || AnyOf(filter.right, current, [&](const Value& right) {
               if (filter.kind == Filter::Kind::kMatches)
                 return MatchesPattern(left.Measured(), right.Measured(), !filter.right.literal.empty());
               return Compare(filter.kind, left.Measured(), right.Measured());
             });
    });
    return any != (filter.kind == Filter::Kind::kNotEqual);
  }

  // Treats kNotEqual as kEqual.
  bool Compare(Filter::Kind kind, const Value& left, const Value& right) {
    if (!Spend(1) || left.type() != right.type()) return false;
    const bool equality = kind == Filter::Kind::kEqual || kind == Filter::Kind::kNotEqual;
    if (left.is_container())
      return equality && Spend(std::min(left.text_size(), right.text_size())) && left.Equals(right);
    if (!Spend((left.text_size() + right.text_size()) / kBytesPerUnit)) return false;
    const std::partial_ordering order = OrderOf(left, right, semantics_);
    if (std::is_eq(order)) return kind != Filter::Kind::kLess && kind != Filter::Kind::kGreater;
    if (std::is_lt(order)) return kind == Filter::Kind::kLess || kind == Filter::Kind::kLessOrEqual;
    return kind == Filter::Kind::kGreater || kind == Filter::Kind::kGreaterOrEqual;
  }

  // An invalid pattern matches nothing where Redis has said so. The same holds for a literal that has not been through
  // CheckFilters, which is part of a stored index definition.
  bool RejectPattern(bool literal, bool invalid_in_redis) {
    const bool tolerated = semantics_ == Semantics::kSkein ? literal : invalid_in_redis;
    return tolerated ? false : Fail(Pattern::kInvalid);
  }

  bool MatchesPattern(const Value& subject, const Value& pattern, bool literal) {
    if (!Spend(1) || subject.type() != Type::kString) return false;
    if (pattern.type() != Type::kString) return RejectPattern(literal, /*invalid_in_redis=*/true);
    if (pattern.size() > Pattern::kMaxBytes) return Fail(Pattern::kTooLarge);
    std::string buffer;
    const std::string_view source = pattern.string(&buffer);
    auto compiled = patterns_.find(source);
    if (compiled == patterns_.end()) {
      if (patterns_.size() == kMaxCachedPatterns) patterns_.erase(patterns_.begin());
      compiled = patterns_.try_emplace(std::string(source), source).first;
      if (!Spend(compiled->second.compile_work())) return false;
    }
    if (compiled->second.too_large()) return Fail(Pattern::kTooLarge);
    if (!compiled->second.valid()) return RejectPattern(literal, compiled->second.invalid_in_redis());
    const std::string_view text = subject.string(&buffer);
    const size_t work = compiled->second.SearchWork(text.size());
    // The time limit cannot interrupt a search. One of at most a unit per byte is fast at any length.
    if (budget_.limited() && work > std::max(kMaxSearchWork, text.size())) return Fail(WorkBudget::kExceeded);
    return Spend(work) && compiled->second.Search(text);
  }

  const Path& path_;
  const Value& root_;
  WorkBudget& budget_;
  const Semantics semantics_;
  const bool valkey_;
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

std::string_view SelectEach(const Path& path, const Value& root, WorkBudget* budget, MatchVisitor visit,
                            Semantics semantics) {
  return Evaluator(path, root, budget, semantics).Run(visit);
}

std::string_view SelectAsValkey(const Path& path, const Value& root, Matches* matches) {
  if (HasInnerIndexUnion(path.selectors())) return kUnlikeValkey;
  WorkBudget budget = WorkBudget::Unlimited();
  return Evaluator(path, root, &budget, Semantics::kValkey).Run([matches](const Match& match) {
    matches->push_back(match);
    return true;
  });
}

std::string_view Select(const Path& path, const Value& root, WorkBudget* budget, Matches* matches,
                        Semantics semantics) {
  if (!path.is_static()) {
    const auto keep = [matches](const Match& match) {
      matches->push_back(match);
      return true;
    };
    return SelectEach(path, root, budget, keep, semantics);
  }
  if (!Descend(path.selectors(), &matches->emplace_back(root))) matches->pop_back();
  return {};
}

}  // namespace skein::storage::json
