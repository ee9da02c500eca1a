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
#include "storage/modules/json/work_budget.h"

namespace skein::storage::json {

struct Match {
  explicit Match(const Value& root) : value(root) {}
  Match(const Value& found, LocationView where) : value(found), location(where.begin(), where.end()) {}

  Value value;
  Location location;
};
using Matches = absl::InlinedVector<Match, 1>;

// Whose filters to follow. A replayed command must select what it has selected at its source.
enum class Semantics : uint8_t { kSkein, kRedis, kValkey };

// Appends the matches of a valid path. Returns a static error message, or nothing.
[[nodiscard]] std::string_view Select(const Path& path, const Value& root, WorkBudget* budget, Matches* matches,
                                      Semantics semantics = Semantics::kSkein);
// The same without storing them. `visit` returns whether to continue.
using MatchVisitor = absl::FunctionRef<bool(const Match&)>;
[[nodiscard]] std::string_view SelectEach(const Path& path, const Value& root, WorkBudget* budget, MatchVisitor visit,
                                          Semantics semantics = Semantics::kSkein);
inline constexpr std::string_view kUnlikeValkey = "the path may select other values in Valkey";
// Select with the filters of valkey-json and no work limit, for replaying its commands. Fails with kUnlikeValkey
// where its matches are not known for certain.
[[nodiscard]] std::string_view SelectAsValkey(const Path& path, const Value& root, Matches* matches);
// Whether the path can match one value several times.
bool MayRepeat(const Path& path);
// Moves a match down along the selectors of a static path. False if there is no such value.
bool Descend(std::span<const Selector> selectors, Match* match);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_SELECT_H_
