#include "storage/modules/json/path.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "storage/modules/json/parse.h"
#include "storage/modules/json/text.h"

namespace skein::storage::json {
namespace {

constexpr size_t kMaxPathParts = 10'000;
constexpr size_t kMaxFilterNesting = 32;

constexpr std::array<bool, 256> NameEnds(std::string_view characters) {
  std::array<bool, 256> table{};
  for (size_t c = 0; c < ' '; ++c) table[c] = true;
  for (const char c : characters) table[static_cast<uint8_t>(c)] = true;
  return table;
}
constexpr auto kEndsName = NameEnds(".[]\"'*(),");
constexpr auto kEndsNameInFilter = NameEnds(".[]\"'*(), =!<>&|");

constexpr std::pair<std::string_view, Filter::Kind> kComparisons[] = {
    {"==", Filter::Kind::kEqual},          {"!=", Filter::Kind::kNotEqual}, {"<=", Filter::Kind::kLessOrEqual},
    {">=", Filter::Kind::kGreaterOrEqual}, {"<", Filter::Kind::kLess},      {">", Filter::Kind::kGreater},
    {"=~", Filter::Kind::kMatches},
};

}  // namespace

// The Read methods return false after an error. Those that read a filter leave it as the last one of the path.
class Path::Parser {
 public:
  Parser(std::string_view text, Path* path) : text_(text), path_(*path) {}

  bool ReadPath() {
    if (!path_.legacy_) {
      ++at_;
    } else if (Peek() != '.' && Peek() != '[' && !ReadBareName(&path_.selectors_.emplace_back())) {
      return false;
    }
    return ReadSteps(&path_.selectors_) && (at_ == text_.size() || Fail("expected '.' or '['"));
  }

 private:
  bool Fail(std::string_view reason) {
    path_.error_.assign("invalid JSON path at offset ").append(std::to_string(at_)).append(": ").append(reason);
    return false;
  }
  bool CountPart() { return ++parts_ <= kMaxPathParts || Fail("more than 10000 selectors and conditions"); }
  char Peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }
  [[gnu::always_inline]] char PeekToken() {
    if (Peek() > ' ') return Peek();
    while (Peek() == ' ' || Peek() == '\t' || Peek() == '\n' || Peek() == '\r') ++at_;
    return Peek();
  }
  bool Accept(char token) {
    if (PeekToken() != token) return false;
    ++at_;
    return true;
  }
  bool Accept(std::string_view token) {
    if (PeekToken() != token.front() || !text_.substr(at_).starts_with(token)) return false;
    at_ += token.size();
    return true;
  }
  // Saturates.
  bool AcceptInteger(int64_t* value) {
    const bool negative = PeekToken() == '-';
    const auto read = std::from_chars(text_.data() + at_, text_.data() + text_.size(), *value);
    if (read.ec == std::errc::result_out_of_range) *value = negative ? INT64_MIN : INT64_MAX;
    at_ = read.ptr - text_.data();
    return read.ec != std::errc::invalid_argument;
  }

  bool ReadSteps(Selectors* selectors) {
    while (PeekToken() == '.' || Peek() == '[') {
      const size_t first = selectors->size();
      const bool dot = Accept('.');
      const bool recursive = dot && Accept('.');
      if (Accept('[')) {
        do {
          if (!CountPart() || !ReadBracketed(&selectors->emplace_back())) return false;
        } while (Accept(','));
        if (!Accept(']')) return Fail("expected ']'");
      } else if (!CountPart() || !ReadBareName(&selectors->emplace_back())) {
        return false;
      }
      (*selectors)[first].recursive = recursive;
      (*selectors)[first].step_size = selectors->size() - first;
    }
    return true;
  }

  bool ReadBareName(Selector* selector) {
    if (Accept('*')) {
      selector->kind = Selector::Kind::kWildcard;
      return true;
    }
    const auto& ends = nesting_ == 0 ? kEndsName : kEndsNameInFilter;
    size_t end = at_;
    bool plain = true;
    for (; end < text_.size() && !ends[static_cast<uint8_t>(text_[end])]; ++end) {
      plain &= text_[end] != '\\' && (text_[end] & 0x80) == 0;
    }
    if (end == at_) return Fail("expected a name or '*'");
    while (text_[end - 1] == ' ') --end;
    selector->name = text_.substr(at_, end - at_);
    if (!plain) {
      if (!IsUtf8(selector->name)) return Fail("the name is not UTF-8");
      AppendEscaped(selector->name, &path_.texts_.emplace_front());
      selector->name = path_.texts_.front();
    }
    at_ = end;
    return true;
  }

  bool ReadBracketed(Selector* selector) {
    if (PeekToken() == '*') return ReadBareName(selector);
    if (Peek() == '"' || Peek() == '\'') {
      if (!ReadQuoted(/*pattern=*/false, &selector->name)) return false;
      selector->name = Inside(selector->name);
      return true;
    }
    if (Accept('?')) {
      if (!ReadChain(Filter::Kind::kOr)) return false;
      *selector = {.kind = Selector::Kind::kFilter, .index = LastFilter()};
      return true;
    }
    const bool has_index = AcceptInteger(&selector->index);
    selector->kind = Accept(':') ? Selector::Kind::kSlice : Selector::Kind::kIndex;
    if (selector->kind == Selector::Kind::kIndex)
      return has_index || Fail("expected a quoted name, an index, a slice, a filter or '*'");
    AcceptInteger(&selector->end);
    if (Accept(':')) AcceptInteger(&selector->stride);
    return selector->stride > 0 || Fail("the step of a slice must be positive");
  }

  // A backslash that starts no escape sequence stands for itself. In a pattern, so does one before any letter.
  bool ReadQuoted(bool pattern, std::string_view* canonical) {
    const std::string_view escapes = pattern ? "\"\\" : "\"\\/bfnrtu";
    const char quote = text_[at_++];
    std::string& json = path_.texts_.emplace_front(1, '"');
    while (Peek() != quote) {
      if (at_ == text_.size()) return Fail("expected a closing quote");
      const char c = text_[at_++];
      if (!NeedsEscape(c)) {
        json.push_back(c);
      } else if (c == '\\' && Peek() == '\'') {
        json.push_back(text_[at_++]);
      } else if (c == '\\' && escapes.find(Peek()) != std::string_view::npos) {
        json.append({c, text_[at_++]});
      } else {
        AppendEscaped({&c, 1}, &json);
      }
    }
    ++at_;
    json.push_back('"');
    return MakeCanonical(json, canonical) || Fail("the string has an invalid escape sequence or is not UTF-8");
  }

  bool MakeCanonical(std::string_view json, std::string_view* canonical) {
    std::string buffer;
    *canonical = Parse(json, &buffer, {.exact_numbers = true}).text;
    if (canonical->data() == buffer.data()) *canonical = path_.texts_.emplace_front(std::move(buffer));
    return !canonical->empty();
  }

  uint32_t LastFilter() const { return path_.filters_.size() - 1; }

  bool ReadChain(Filter::Kind kind) {
    const bool any = kind == Filter::Kind::kOr;
    std::vector<uint32_t> terms;
    do {
      if (!(any ? ReadChain(Filter::Kind::kAnd) : ReadCondition())) return false;
      terms.push_back(LastFilter());
    } while (Accept(any ? "||" : "&&"));
    if (terms.size() > 1) path_.filters_.push_back({.kind = kind, .terms = std::move(terms)});
    return true;
  }

  bool ReadCondition() {
    if (++nesting_ > kMaxFilterNesting) return Fail("conditions are nested more than 32 levels deep");
    if (!CountPart()) return false;
    if (Accept('!')) {
      if (!ReadCondition()) return false;
      path_.filters_.push_back({.kind = Filter::Kind::kNot, .terms = {LastFilter()}});
    } else if (Accept('(')) {
      if (!ReadChain(Filter::Kind::kOr)) return false;
      if (!Accept(')')) return Fail("expected ')'");
    } else if (!ReadComparison()) {
      return false;
    }
    --nesting_;
    return true;
  }

  bool ReadComparison() {
    Filter filter;
    if (!ReadOperand(/*pattern=*/false, &filter.left)) return false;
    for (const auto& [token, kind] : kComparisons) {
      if (!Accept(token)) continue;
      filter.kind = kind;
      if (!ReadOperand(kind == Filter::Kind::kMatches, &filter.right)) return false;
      break;
    }
    path_.filters_.push_back(std::move(filter));
    return true;
  }

  bool ReadOperand(bool pattern, Operand* operand) {
    operand->from_root = Accept('$');
    if (operand->from_root || Accept('@')) return ReadSteps(&operand->path);
    if (Peek() == '"' || Peek() == '\'') return ReadQuoted(pattern, &operand->literal);
    const std::string_view token = text_.substr(at_, text_.find_first_of(" \t\r\n=!<>&|)],[{", at_) - at_);
    if (!MakeCanonical(token, &operand->literal))
      return Fail("expected '@', '$', a string, a number, true, false or null");
    at_ += token.size();
    return true;
  }

  const std::string_view text_;
  Path& path_;
  size_t at_ = 0, parts_ = 0, nesting_ = 0;
};

Path::Path(std::string_view text) : legacy_(text != "$" && !text.starts_with("$.") && !text.starts_with("$[")) {
  if (text != "$" && text != ".") Parser(text, this).ReadPath();
}

std::optional<std::string_view> Path::TakeLastName() {
  size_t last = 0;
  for (size_t at = 0; at < selectors_.size(); at += selectors_[at].step_size) {
    if (selectors_[at].recursive) return std::nullopt;
    last = at;
  }
  if (last + 1 != selectors_.size() || selectors_.back().kind != Selector::Kind::kName) return std::nullopt;
  const std::string_view name = selectors_.back().name;
  selectors_.pop_back();
  return name;
}

bool Path::is_static() const {
  return std::all_of(selectors_.begin(), selectors_.end(), [](const Selector& selector) {
    return selector.kind <= Selector::Kind::kIndex && !selector.recursive && selector.step_size == 1;
  });
}

}  // namespace skein::storage::json
