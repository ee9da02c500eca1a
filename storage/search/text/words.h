// Normalizes words and tags, and splits lists of tags. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_
#define SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage::search {

// Converts UTF-8 text to lower case. Accents, and bytes that are not valid UTF-8, are kept.
std::string FoldCase(std::string_view text);

// Whether this is an ASCII character that separates words: a space, a control character, or punctuation other than `_`
// and the backslash.
bool IsWordSeparator(char c);

enum class Accents : uint8_t { kKept, kFolded };

// How an index compares words and tags.
struct Spelling {
  Accents accents = Accents::kKept;
  bool dotless_i = false;  // As in Turkish, the lower case of I is ı.
};

// Converts the text to lower case as the index does.
std::string FoldCase(std::string_view text, Spelling spelling);
// Removes the accents from a normalized word.
std::string FoldAccents(std::string_view word);

// Returns the form under which a word is indexed: in lower case, in Unicode's compatibility form, and without invisible
// characters.
std::string NormalizeWord(std::string_view word, Spelling spelling);
// Returns the form under which a tag is indexed, unless its field is CASESENSITIVE.
std::string NormalizeTag(std::string_view tag, Spelling spelling);

// Visits the parts between separators without their surrounding white space, including empty parts.
void ForEachTag(std::string_view text, char separator, absl::FunctionRef<void(std::string_view tag)> visit);

// The words that are neither indexed nor searched for.
class StopWords {
 public:
  // Uses the default list of English words.
  StopWords();
  explicit StopWords(std::span<const std::string_view> words);

  // The word must be normalized, but have its accents. With kFolded, a stop word may also be written without its own.
  bool Contains(std::string_view word, Accents accents = Accents::kKept) const;
  bool AnyBeginsWith(std::string_view prefix, Accents accents) const;
  bool is_default() const { return default_; }
  // The words are case-folded, sorted and distinct.
  const std::vector<std::string>& words() const { return words_; }

 private:
  std::vector<std::string> words_;
  std::vector<std::string> normalized_[2];  // sorted, for each value of Accents
  size_t longest_ = 0;
  bool default_ = false;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_
