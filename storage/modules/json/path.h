// A parsed JSONPath or legacy path. docs/json.md describes the syntax.
#ifndef SKEIN_STORAGE_MODULES_JSON_PATH_H_
#define SKEIN_STORAGE_MODULES_JSON_PATH_H_

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace skein::storage::json {

// Selects children of a value. A step of a path is one selector, or a union of consecutive ones.
struct Selector {
  enum class Kind : uint8_t { kName, kIndex, kSlice, kWildcard, kFilter };

  Kind kind = Kind::kName;
  // These two are set in the first selector of a step.
  bool recursive = false;  // the step also applies to all descendants
  uint32_t step_size = 1;
  std::string_view name = {};  // escaped
  int64_t index = 0;           // also the start of a slice, or the number of a filter
  int64_t end = INT64_MAX, stride = 1;
};
using Selectors = absl::InlinedVector<Selector, 4>;

struct Operand {
  std::string_view literal = {};  // canonical text; empty for a path
  bool from_root = false;
  Selectors path = {};
};

struct Filter {
  enum class Kind : uint8_t {
    kOr,
    kAnd,
    kNot,
    kExists,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kMatches
  };

  Kind kind = Kind::kExists;
  std::vector<uint32_t> terms = {};  // of kOr, kAnd and kNot: numbers of filters
  Operand left = {}, right = {};
};

class Path {
 public:
  // `text` must outlive the path. Check error() before using it.
  explicit Path(std::string_view text);
  Path(const Path&) = delete;
  Path& operator=(const Path&) = delete;

  // Empty if the path is valid.
  const std::string& error() const { return error_; }
  bool is_legacy() const { return legacy_; }
  bool is_root() const { return selectors_.empty(); }
  // Whether each step is a single name or index.
  bool is_static() const;
  std::span<const Selector> selectors() const { return selectors_; }
  // If the last step is a single name and no step is recursive, removes that step and returns the escaped name.
  std::optional<std::string_view> TakeLastName();
  const Filter& filter(size_t number) const { return filters_[number]; }
  std::span<const Filter> filters() const { return filters_; }

 private:
  class Parser;

  bool legacy_;
  Selectors selectors_;
  std::vector<Filter> filters_;
  std::forward_list<std::string> texts_;  // names and literals that differ from their source
  std::string error_;
};

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_PATH_H_
