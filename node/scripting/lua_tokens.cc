#include "node/scripting/lua_tokens.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"

namespace skein::node {
namespace {

constexpr size_t kLargestInspectedSource = size_t{256} << 10;
constexpr size_t kUnclosed = std::string_view::npos;

constexpr std::string_view kLuaKeywords[] = {"and", "break",    "do",     "else", "elseif", "end",   "false",
                                             "for", "function", "if",     "in",   "local",  "nil",   "not",
                                             "or",  "repeat",   "return", "then", "true",   "until", "while"};

// The length of the long string, such as [==[text]==], with which `rest` begins; 0 if it begins otherwise.
size_t LongStringLength(std::string_view rest) {
  const size_t second = rest.find_first_not_of('=', 1);
  if (!rest.starts_with('[') || second == std::string_view::npos || rest[second] != '[') return 0;
  const size_t end = rest.find("]" + std::string(second - 1, '=') + "]", second + 1);
  return end == std::string_view::npos ? kUnclosed : end + second + 1;
}

size_t QuotedStringLength(std::string_view rest) {
  for (size_t i = 1; i < rest.size(); i += rest[i] == '\\' ? 2 : 1) {
    if (rest[i] == rest.front()) return i + 1;
  }
  return kUnclosed;
}

// The length of the white space or comment with which `rest` begins, or 0.
size_t BlankLength(std::string_view rest) {
  if (!rest.starts_with("--")) return absl::ascii_isspace(rest.front()) ? 1 : 0;
  const size_t length = LongStringLength(rest.substr(2));
  if (length == 0) return std::min(rest.find_first_of("\r\n"), rest.size());
  return length == kUnclosed ? kUnclosed : 2 + length;
}

std::optional<LuaToken> FirstLuaToken(std::string_view rest) {
  using enum LuaToken::Kind;
  const char first = rest.front();
  if (const size_t length = first == '"' || first == '\'' ? QuotedStringLength(rest) : LongStringLength(rest)) {
    if (length == kUnclosed) return std::nullopt;
    return LuaToken{kString, rest.substr(0, length)};
  }
  // Lua accepts a NUL byte in place of a dot or an exponent, and would then split the source differently.
  if (first == '\0') return std::nullopt;
  const bool number = absl::ascii_isdigit(first);
  // A number has dots only before its first letter: "1e5..x" is a concatenation.
  const size_t digits = number ? std::min(rest.find_first_not_of("0123456789."), rest.size()) : 0;
  const auto continues = [](char c) { return absl::ascii_isalnum(c) || c == '_'; };
  size_t letters = digits;
  for (const std::string_view exponent : {"e+", "e-", "E+", "E-"}) {
    if (number && rest.substr(digits).starts_with(exponent)) letters += exponent.size();
  }
  const std::string_view word(rest.begin(), std::find_if_not(rest.begin() + letters, rest.end(), continues));
  if (!word.empty())
    return LuaToken{number ? kNumber : std::ranges::count(kLuaKeywords, word) ? kKeyword : kName, word};
  for (const std::string_view symbol : {"...", "..", "==", "~=", "<=", ">="}) {
    if (rest.starts_with(symbol)) return LuaToken{kSymbol, symbol};
  }
  return LuaToken{kSymbol, rest.substr(0, 1)};
}

bool FollowsSelector(std::span<const LuaToken> tokens, size_t i) {
  return tokens[i - 1].Is(".") || tokens[i - 1].Is(":");
}

}  // namespace

std::optional<std::vector<LuaToken>> TokenizeLua(std::string_view source) {
  if (source.size() > kLargestInspectedSource) return std::nullopt;
  std::vector<LuaToken> tokens(1);
  std::vector<size_t> open;
  while (!source.empty()) {
    if (const size_t blank = BlankLength(source)) {
      if (blank == kUnclosed) return std::nullopt;
      source.remove_prefix(blank);
      continue;
    }
    std::optional<LuaToken> token = FirstLuaToken(source);
    if (!token.has_value() || (token->closes() && open.empty())) return std::nullopt;
    source.remove_prefix(token->text.size());
    if (token->opens()) open.push_back(tokens.size());
    if (token->closes()) {
      token->partner = open.back();
      tokens[open.back()].partner = tokens.size();
      open.pop_back();
    }
    tokens.push_back(*token);
  }
  if (!open.empty()) return std::nullopt;
  tokens.emplace_back();
  return tokens;
}

bool IsLuaVariable(std::span<const LuaToken> tokens, size_t i) {
  return i < tokens.size() && tokens[i].kind == LuaToken::Kind::kName && !FollowsSelector(tokens, i);
}

void ForEachAssignedVariable(std::span<const LuaToken> tokens, size_t i,
                             absl::FunctionRef<void(std::string_view)> report) {
  using enum LuaToken::Kind;
  for (--i; tokens[i].kind == kName || tokens[i].kind == kString || tokens[i].closes();) {
    if (tokens[i].closes()) i = tokens[i].partner;
    if (IsLuaVariable(tokens, i)) report(tokens[i].text);
    if (FollowsSelector(tokens, i) || tokens[i - 1].Is(",")) {
      i -= 2;
    } else if (tokens[i--].kind == kName) {
      return;
    }
  }
}

}  // namespace skein::node
