// A regular expression in a path, and its work in the units of WorkBudget.
#ifndef SKEIN_STORAGE_MODULES_JSON_PATTERN_H_
#define SKEIN_STORAGE_MODULES_JSON_PATTERN_H_

#include <re2/re2.h>

#include <cstddef>
#include <string>
#include <string_view>

namespace skein::storage::json {

// RE2 neither reports its work nor can be interrupted, so a search is charged in advance for a slow case. The size of
// the compiled program is no measure of that: a Unicode class has a thousand instructions, of which few are active.
class Pattern {
 public:
  static constexpr size_t kMaxBytes = 4096;
  static constexpr std::string_view kTooLarge = "the regular expression in the JSON path is too large";
  static constexpr std::string_view kInvalid = "the regular expression in the JSON path is invalid";

  explicit Pattern(std::string_view source);

  bool too_large() const { return expression_.error_code() == RE2::ErrorPatternTooLarge; }
  bool valid() const { return expression_.ok(); }
  const std::string& error() const { return expression_.error(); }
  // Whether Redis is certain to find it invalid too. Its syntax has features that RE2 lacks.
  bool invalid_in_redis() const;
  size_t compile_work() const;
  size_t SearchWork(size_t bytes) const;
  // The pattern is valid.
  bool Search(std::string_view text) const;

 private:
  const RE2 expression_;
  const size_t weight_;
};

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_PATTERN_H_
