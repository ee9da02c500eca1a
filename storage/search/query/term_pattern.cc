#include "storage/search/query/term_pattern.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "storage/base/utf8.h"

namespace skein::storage::search {
namespace {

// A byte that is not valid UTF-8 counts as one character.
std::string_view CharacterAt(std::string_view text, size_t at) {
  return text.substr(at, std::max<size_t>(1, Utf8Length(text.substr(at))));
}

// After a mismatch, only the last `*` has to take another character, so the time is never exponential.
bool MatchesWildcard(std::string_view pattern, std::string_view term, QueryBudget& budget) {
  size_t p = 0, t = 0, after_star = 0, star_end = 0;
  while (t < term.size()) {
    if (!budget.Spend(1)) return false;
    const std::string_view character = CharacterAt(term, t);
    if (p < pattern.size()) {
      if (pattern[p] == '*') {
        after_star = ++p;
        star_end = t;
        continue;
      }
      const size_t escape = pattern[p] == '\\' && p + 1 < pattern.size() ? 1 : 0;
      const std::string_view wanted = CharacterAt(pattern, p + escape);
      if (pattern[p] == '?' || wanted == character) {
        p += escape + wanted.size();
        t += character.size();
        continue;
      }
    }
    if (after_star == 0) return false;
    star_end += CharacterAt(term, star_end).size();
    p = after_star;
    t = star_end;
  }
  return pattern.find_first_not_of('*', p) == std::string_view::npos;
}

class FuzzyMatcher {
 public:
  explicit FuzzyMatcher(const TermPattern& pattern) : edits_(pattern.edits) {
    for (size_t at = 0; at < pattern.text.size(); at += characters_.back().size()) {
      characters_.push_back(CharacterAt(pattern.text, at));
    }
    row_.resize(characters_.size() + 1);
  }

  // If no term with some prefix of this one can match, sets `skip_to` to the first text after all those terms.
  bool Matches(std::string_view term, std::optional<std::string>* skip_to) {
    std::iota(row_.begin(), row_.end(), 0);
    bool valid = true;  // An invalid byte may begin a valid character in another term.
    for (size_t at = 0; at < term.size();) {
      const std::string_view character = CharacterAt(term, at);
      at += character.size();
      valid = valid && Utf8Length(character) > 0;
      if (Advance(character) <= edits_) continue;
      if (valid) ++skip_to->emplace(term.substr(0, at)).back();
      return false;
    }
    return row_.back() <= edits_;
  }

 private:
  // Computes the next row of the Wagner-Fischer matrix, and returns its minimum.
  int Advance(std::string_view character) {
    int diagonal = row_[0]++, least = row_[0];
    for (size_t i = 1; i < row_.size(); ++i) {
      const int replaced = diagonal + (characters_[i - 1] == character ? 0 : 1);
      diagonal = row_[i];
      row_[i] = std::min(replaced, std::min(row_[i], row_[i - 1]) + 1);
      least = std::min(least, row_[i]);
    }
    return least;
  }

  const int edits_;
  std::vector<std::string_view> characters_;
  std::vector<int> row_;
};

void ExpandFuzzy(const TermPattern& pattern, DictionaryScan scan, QueryBudget& budget, TermVisitor visit) {
  FuzzyMatcher matcher(pattern);
  for (std::optional<std::string> next = ""; next;) {
    const std::string first = *std::exchange(next, std::nullopt);
    scan(first, [&](std::string_view term, TermId id) {
      if (!budget.Spend(1 + pattern.text.size())) return false;
      return !term.empty() && matcher.Matches(term, &next) ? visit(term, id) : !next;
    });
  }
}

}  // namespace

void ExpandPattern(const TermPattern& pattern, DictionaryScan scan, QueryBudget& budget, TermVisitor visit) {
  const std::string_view text = pattern.text;
  const auto select = [&](std::string_view prefix, absl::FunctionRef<bool(std::string_view)> matches) {
    scan(prefix, [&](std::string_view term, TermId id) {
      if (!budget.Spend(1 + term.size() / 16) || !term.starts_with(prefix)) return false;
      return term.empty() || !matches(term) || visit(term, id);
    });
  };
  switch (pattern.kind) {
    case TermPattern::Kind::kExact:
      return scan(text,
                  [&](std::string_view term, TermId id) { return budget.Spend(1) && term == text && visit(term, id); });
    case TermPattern::Kind::kPrefix:
      return select(text, [](std::string_view) { return true; });
    case TermPattern::Kind::kSuffix:
      return select("", [&](std::string_view term) { return term.ends_with(text); });
    case TermPattern::Kind::kInfix:
      return select("", [&](std::string_view term) { return term.find(text) != std::string_view::npos; });
    case TermPattern::Kind::kWildcard:
      return select(text.substr(0, text.find_first_of("*?\\")),
                    [&](std::string_view term) { return MatchesWildcard(text, term, budget); });
    case TermPattern::Kind::kFuzzy:
      return ExpandFuzzy(pattern, scan, budget, visit);
  }
}

}  // namespace skein::storage::search
