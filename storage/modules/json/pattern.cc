#include "storage/modules/json/pattern.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <numeric>
#include <optional>
#include <vector>

namespace skein::storage::json {
namespace {

// A class is more often active than a literal character. Searching one byte takes a unit for each kWeightPerUnit.
constexpr size_t kLiteralWeight = 1, kClassWeight = 8, kWeightPerUnit = 64;
constexpr size_t kMaxPatternWeight = size_t{1} << 24;

RE2::Options PatternOptions() {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(1 << 20);
  options.set_never_capture(true);
  return options;
}

// The length of the escape sequence, class or character at the start.
size_t AtomLength(std::string_view rest) {
  const auto through = [rest](std::string_view end) {
    return std::min(rest.find(end), rest.size() - end.size()) + end.size();
  };
  if (rest.starts_with("\\Q")) return through("\\E");
  if (rest.starts_with("\\p{") || rest.starts_with("\\P{") || rest.starts_with("\\x{")) return through("}");
  size_t length = rest.front() == '\\' ? 2 : 1;
  if (rest.front() == '[') {
    while (length < rest.size() && rest[length] != ']') length += rest[length] == '\\' ? 2 : 1;
    ++length;
  }
  return std::min(length, rest.size());
}

// Consumes {n}, {n,} or {n,m}, and returns the number of copies that it makes.
std::optional<size_t> TakeRepetition(std::string_view* rest) {
  if (!rest->starts_with('{')) return std::nullopt;
  const size_t end = rest->find_first_not_of("0123456789,", 1);
  if (end == std::string_view::npos || (*rest)[end] != '}') return std::nullopt;
  uint16_t copies = 1;
  const char* const limit = rest->data() + end;
  const char* const comma = std::from_chars(rest->data() + 1, limit, copies).ptr;
  if (comma != limit) std::from_chars(comma + 1, limit, copies);
  rest->remove_prefix(end + 1);
  return copies;
}

// Sums the places of the pattern that can be active at once.
size_t WeightOf(std::string_view rest) {
  std::vector<size_t> groups = {0};
  // Only one copy of a repeated atom is active if it directly follows the anchor.
  bool anchored = rest.starts_with('^');
  if (anchored) rest.remove_prefix(1);
  for (; !rest.empty(); anchored = false) {
    const std::string_view atom = rest.substr(0, AtomLength(rest));
    rest.remove_prefix(atom.size());
    size_t weight = atom.size() > 1 || atom == "." ? kClassWeight : kLiteralWeight;
    if (atom == "(") {
      groups.push_back(0);
    } else if (atom == ")" && groups.size() > 1) {
      weight = std::max(groups.back(), kClassWeight);
      groups.pop_back();
    }
    if (const auto copies = TakeRepetition(&rest); copies && !anchored)
      weight = std::max(weight, kClassWeight) * *copies;
    groups.back() = std::min(groups.back() + weight, kMaxPatternWeight);
  }
  return std::accumulate(groups.begin(), groups.end(), kClassWeight);
}

}  // namespace

Pattern::Pattern(std::string_view source)
    : expression_(re2::StringPiece(source.data(), source.size()), PatternOptions()),
      weight_(expression_.ok() ? WeightOf(source) : 0) {}

bool Pattern::invalid_in_redis() const {
  switch (expression_.error_code()) {
    case RE2::ErrorMissingBracket:
    case RE2::ErrorMissingParen:
    case RE2::ErrorUnexpectedParen:
    case RE2::ErrorTrailingBackslash:
    case RE2::ErrorRepeatArgument:
      return true;
    default:
      return expression_.error_arg() == "(?=" || expression_.error_arg() == "(?!";
  }
}

size_t Pattern::compile_work() const {
  return 100 + 8 * (expression_.pattern().size() + std::max(expression_.ProgramSize(), 0));
}

size_t Pattern::SearchWork(size_t bytes) const {
  return 1 + bytes * std::max(weight_, kLiteralWeight) / kWeightPerUnit;
}

bool Pattern::Search(std::string_view text) const { return RE2::PartialMatch({text.data(), text.size()}, expression_); }

}  // namespace skein::storage::json
