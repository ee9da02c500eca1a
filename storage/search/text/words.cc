#include "storage/search/text/words.h"

#include <utf8proc.h>

#include <algorithm>

#include "absl/strings/ascii.h"

namespace skein::storage::search {
namespace {

constexpr std::string_view kDefaultStopWords[] = {
    "a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
    "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
    "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"};

size_t AppendFoldedNonAscii(std::string_view text, std::string* out) {
  constexpr utf8proc_int32_t kFinalSigma = 0x3c2, kSigma = 0x3c3;
  utf8proc_int32_t character = 0;
  const utf8proc_ssize_t length = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                                   static_cast<utf8proc_ssize_t>(text.size()), &character);
  if (length <= 0) {
    out->push_back(text[0]);
    return 1;
  }
  utf8proc_uint8_t folded[4];
  const utf8proc_ssize_t size =
      utf8proc_encode_char(character == kFinalSigma ? kSigma : utf8proc_tolower(character), folded);
  out->append(reinterpret_cast<const char*>(folded), static_cast<size_t>(size));
  return static_cast<size_t>(length);
}

// Appends the first character of the text in lower case, and returns how many bytes it had.
inline size_t AppendFoldedCharacter(std::string_view text, std::string* out) {
  if (!absl::ascii_isascii(text[0])) return AppendFoldedNonAscii(text, out);
  out->push_back(absl::ascii_tolower(text[0]));
  return 1;
}

}  // namespace

std::string FoldCase(std::string_view text) {
  std::string folded;
  folded.reserve(text.size());
  while (!text.empty()) text.remove_prefix(AppendFoldedCharacter(text, &folded));
  return folded;
}

bool IsWordSeparator(char c) { return !absl::ascii_isalnum(c) && absl::ascii_isascii(c) && c != '_' && c != '\\'; }

void ForEachWord(std::string_view text, absl::FunctionRef<void(std::string_view word)> visit) {
  std::string word;
  while (!text.empty()) {
    if (IsWordSeparator(text[0])) {
      if (!word.empty()) visit(word);
      word.clear();
      text.remove_prefix(1);
      continue;
    }
    if (text[0] == '\\') text.remove_prefix(1);
    if (!text.empty()) text.remove_prefix(AppendFoldedCharacter(text, &word));
  }
  if (!word.empty()) visit(word);
}

void ForEachTag(std::string_view text, char separator, absl::FunctionRef<void(std::string_view tag)> visit) {
  for (size_t start = 0; start <= text.size();) {
    std::string_view tag = text.substr(start, text.find(separator, start) - start);
    start += tag.size() + 1;
    while (!tag.empty() && absl::ascii_isspace(tag.front())) tag.remove_prefix(1);
    while (!tag.empty() && absl::ascii_isspace(tag.back())) tag.remove_suffix(1);
    visit(tag);
  }
}

StopWords::StopWords() : StopWords(kDefaultStopWords) { default_ = true; }

StopWords::StopWords(std::span<const std::string_view> words) {
  for (const std::string_view word : words) longest_ = std::max(longest_, words_.emplace_back(FoldCase(word)).size());
  std::sort(words_.begin(), words_.end());
  words_.erase(std::unique(words_.begin(), words_.end()), words_.end());
}

bool StopWords::Contains(std::string_view folded_word) const {
  return folded_word.size() <= longest_ && std::binary_search(words_.begin(), words_.end(), folded_word);
}

}  // namespace skein::storage::search
