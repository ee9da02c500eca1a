// Splits text into words and tags, and folds their case. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_
#define SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage::search {

// Converts UTF-8 text to lower case. Accents, and bytes that are not valid UTF-8, are kept.
std::string FoldCase(std::string_view text);

// Spaces, control characters and ASCII punctuation other than `_` and the backslash separate words.
bool IsWordSeparator(char c);

// Visits the case-folded words, including stop words. A backslash makes the next character part of the word.
void ForEachWord(std::string_view text, absl::FunctionRef<void(std::string_view word)> visit);

// Visits the parts between separators without their surrounding white space, including empty parts.
void ForEachTag(std::string_view text, char separator, absl::FunctionRef<void(std::string_view tag)> visit);

// The words that are neither indexed nor searched for.
class StopWords {
 public:
  // Uses the default list of English words.
  StopWords();
  explicit StopWords(std::span<const std::string_view> words);

  bool Contains(std::string_view folded_word) const;
  bool is_default() const { return default_; }
  // The words are case-folded, sorted and distinct.
  const std::vector<std::string>& words() const { return words_; }

 private:
  std::vector<std::string> words_;
  size_t longest_ = 0;
  bool default_ = false;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_TEXT_WORDS_H_
