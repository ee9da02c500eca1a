// Evaluates paths.
#ifndef SKEIN_STORAGE_MODULES_JSON_SELECT_H_
#define SKEIN_STORAGE_MODULES_JSON_SELECT_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "storage/modules/json/edit.h"
#include "storage/modules/json/path.h"
#include "storage/modules/json/value.h"

namespace skein::storage::json {

struct Match {
  explicit Match(const Value& root) : value(root) {}
  Match(const Value& found, LocationView where) : value(found), location(where.begin(), where.end()) {}

  Value value;
  Location location;
};
using Matches = absl::InlinedVector<Match, 1>;

// The work that a command may spend on one document, in units of about one visited value. It allows several passes
// over a document of any size, but not quadratic work.
class WorkBudget {
 public:
  static constexpr std::string_view kExceeded =
      "the JSON path needs too much work; use fewer recursive steps, unions or conditions";

  // `bytes`: the size of the document and of the values in the command.
  explicit WorkBudget(size_t bytes) { Allow(bytes); }
  void Allow(size_t bytes) { left_ += 4 * static_cast<int64_t>(bytes); }
  static WorkBudget Unlimited() { return WorkBudget(size_t{1} << 60); }
  bool limited() const { return left_ < int64_t{1} << 60; }
  // False once the budget is exceeded.
  bool Spend(size_t units) { return (left_ -= static_cast<int64_t>(units)) >= 0; }

 private:
  int64_t left_ = 2'000'000;
};

// Appends the matches of a valid path. Returns a static error message, or nothing.
[[nodiscard]] std::string_view Select(const Path& path, const Value& root, WorkBudget* budget, Matches* matches);
// The same without storing them. `visit` returns whether to continue.
using MatchVisitor = absl::FunctionRef<bool(const Match&)>;
[[nodiscard]] std::string_view SelectEach(const Path& path, const Value& root, WorkBudget* budget, MatchVisitor visit);
// Whether the path can match one value several times.
bool MayRepeat(const Path& path);
// Moves a match down along the selectors of a static path. False if there is no such value.
bool Descend(std::span<const Selector> selectors, Match* match);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_SELECT_H_
