#include "storage/search/text/words.h"

#include <unicode/bytestream.h>
#include <unicode/normalizer2.h>
#include <utf8proc.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "glog/logging.h"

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

bool IsAscii(std::string_view text) { return std::all_of(text.begin(), text.end(), absl::ascii_isascii); }

// Bytes that are not valid UTF-8 are kept.
std::string Normalized(const icu::Normalizer2* (*form)(UErrorCode&), std::string_view text) {
  UErrorCode error = U_ZERO_ERROR;
  const icu::Normalizer2* const normalizer = form(error);
  CHECK(U_SUCCESS(error)) << "ICU cannot load its tables: " << u_errorName(error);
  std::string normalized;
  icu::StringByteSink<std::string> sink(&normalized);
  normalizer->normalizeUTF8(0, {text.data(), static_cast<int32_t>(text.size())}, sink, nullptr, error);
  CHECK(U_SUCCESS(error)) << u_errorName(error);
  return normalized;
}

// These are the accents of Latin, Greek and Cyrillic letters, and the optional vowels of Hebrew and Arabic. The marks
// of other scripts are a part of the spelling.
bool IsAccent(utf8proc_int32_t c) {
  return ((c >= 0x300 && c <= 0x36f) || (c >= 0x591 && c <= 0x6ff)) && utf8proc_category(c) == UTF8PROC_CATEGORY_MN;
}

std::string WithoutAccents(std::string_view folded) {
  // Unicode does not decompose these letters.
  constexpr std::pair<std::string_view, std::string_view> kPlainForms[] = {
      {"ø", "o"}, {"ł", "l"}, {"đ", "d"}, {"ħ", "h"}, {"ı", "i"}, {"œ", "oe"}, {"æ", "ae"}};
  const std::string decomposed = Normalized(icu::Normalizer2::getNFDInstance, folded);
  std::string plain;
  for (std::string_view rest = decomposed; !rest.empty();) {
    utf8proc_int32_t code = 0;
    const auto length = utf8proc_iterate(reinterpret_cast<const uint8_t*>(rest.data()), std::ssize(rest), &code);
    const std::string_view character = rest.substr(0, std::max<utf8proc_ssize_t>(1, length));
    rest.remove_prefix(character.size());
    const auto* const form = std::ranges::find(kPlainForms, character, [](const auto& pair) { return pair.first; });
    if (!IsAccent(code)) plain += form != std::end(kPlainForms) ? form->second : character;
  }
  return Normalized(icu::Normalizer2::getNFCInstance, plain);
}

}  // namespace

std::string FoldCase(std::string_view text) {
  std::string folded;
  folded.reserve(text.size());
  while (!text.empty()) text.remove_prefix(AppendFoldedCharacter(text, &folded));
  return folded;
}

bool IsWordSeparator(char c) { return !absl::ascii_isalnum(c) && absl::ascii_isascii(c) && c != '_' && c != '\\'; }

std::string FoldCase(std::string_view text, Spelling spelling) {
  return spelling.dotless_i ? FoldCase(absl::StrReplaceAll({text.data(), text.size()}, {{"I", "ı"}})) : FoldCase(text);
}

std::string FoldAccents(std::string_view word) { return IsAscii(word) ? std::string(word) : WithoutAccents(word); }

std::string NormalizeWord(std::string_view word, Spelling spelling) {
  // Unicode's own folding would give the Turkish capital İ an additional dot.
  std::string folded = FoldCase(word, spelling);
  if (IsAscii(folded)) return folded;
  folded = Normalized(icu::Normalizer2::getNFKCCasefoldInstance, folded);
  return spelling.accents == Accents::kFolded ? WithoutAccents(folded) : folded;
}

std::string NormalizeTag(std::string_view tag, Spelling spelling) {
  std::string folded = FoldCase(tag, spelling);
  if (IsAscii(folded)) return folded;
  return spelling.accents == Accents::kFolded ? WithoutAccents(folded)
                                              : Normalized(icu::Normalizer2::getNFCInstance, folded);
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
  for (const std::string_view word : words) words_.push_back(FoldCase(word));
  std::sort(words_.begin(), words_.end());
  words_.erase(std::unique(words_.begin(), words_.end()), words_.end());
  for (const Accents accents : {Accents::kKept, Accents::kFolded}) {
    std::vector<std::string>& list = normalized_[static_cast<size_t>(accents)];
    if (accents == Accents::kFolded) list = normalized_[static_cast<size_t>(Accents::kKept)];
    for (const std::string& word : words_)
      longest_ = std::max(longest_, list.emplace_back(NormalizeWord(word, {accents})).size());
    std::sort(list.begin(), list.end());
  }
}

bool StopWords::Contains(std::string_view word, Accents accents) const {
  return word.size() <= longest_ &&
         std::ranges::binary_search(normalized_[static_cast<size_t>(accents)], word, std::less<>());
}

bool StopWords::AnyBeginsWith(std::string_view prefix, Accents accents) const {
  const std::vector<std::string>& list = normalized_[static_cast<size_t>(accents)];
  const auto next = std::ranges::lower_bound(list, prefix, std::less<>());
  return next != list.end() && next->starts_with(prefix);
}

}  // namespace skein::storage::search
