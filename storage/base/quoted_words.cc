#include "storage/base/quoted_words.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "absl/strings/ascii.h"

namespace skein::storage {
namespace {

// Moves the quoted text at the front of `line` to the end of `word`. Returns false if its quotes are unbalanced.
bool TakeQuotedText(std::string_view* line, std::string* word) {
  constexpr std::string_view kLetters = "nrtba", kControls = "\n\r\t\b\a";
  const char quote = line->front();
  for (size_t at = 1; at < line->size(); ++at) {
    const char c = (*line)[at];
    const std::string_view rest = line->substr(at + 1);
    if (c == quote) {
      *line = rest;
      return rest.empty() || absl::ascii_isspace(rest[0]);
    }
    if (c != '\\' || rest.empty() || (quote == '\'' && rest[0] != '\'')) {
      word->push_back(c);
    } else if (uint8_t byte = 0; rest[0] == 'x' && rest.size() >= 3 &&
                                 std::from_chars(rest.data() + 1, rest.data() + 3, byte, 16).ptr == rest.data() + 3) {
      word->push_back(static_cast<char>(byte));
      at += 3;
    } else {
      const size_t letter = kLetters.find(rest[0]);
      word->push_back(letter == std::string_view::npos ? rest[0] : kControls[letter]);
      ++at;
    }
  }
  return false;
}

}  // namespace

bool SplitQuotedWords(std::string_view line, std::deque<std::string>* unquoted, std::vector<std::string_view>* words) {
  const auto ends_plain_text = [](char c) { return absl::ascii_isspace(c) || c == '"' || c == '\''; };
  line = line.substr(0, line.find('\0'));
  while (true) {
    while (!line.empty() && absl::ascii_isspace(line[0])) line.remove_prefix(1);
    if (line.empty()) return true;
    const std::string_view plain(line.begin(), std::ranges::find_if(line, ends_plain_text));
    line.remove_prefix(plain.size());
    const bool quoted = !line.empty() && !absl::ascii_isspace(line[0]);
    if (quoted && !TakeQuotedText(&line, &unquoted->emplace_back(plain))) return false;
    words->push_back(quoted ? std::string_view(unquoted->back()) : plain);
  }
}

std::optional<std::vector<std::string>> SplitQuotedWords(std::string_view line) {
  std::deque<std::string> unquoted;
  std::vector<std::string_view> words;
  if (!SplitQuotedWords(line, &unquoted, &words)) return std::nullopt;
  return std::vector<std::string>(words.begin(), words.end());
}

}  // namespace skein::storage
