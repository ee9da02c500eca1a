// Splits text into words, by the rules in README.md. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_TEXT_WORD_SPLITTER_H_
#define SKEIN_STORAGE_SEARCH_TEXT_WORD_SPLITTER_H_

#include <cstddef>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {

// The text of a Word of kind kGap.
inline constexpr std::string_view kGapWord = "、";

struct Word {
  enum class Kind : uint8_t {
    kOrdinary,
    kCharacter,  // one character of Chinese, Japanese or Korean
    kGap,        // the separators between two such characters, which a phrase must not cross unless it has some too
  };

  std::string_view text;  // normalized, and valid only during the visit
  size_t begin, end;      // the bytes of the original text
  Kind kind = Kind::kOrdinary;
  std::string_view accented = text;  // the same before its accents were folded
  bool is_unspaced = false;          // A dictionary has split the text around it.
};

// Visits the words in order, except `stop_words`. A backslash makes the next character part of the word, unless that is
// an ASCII letter or digit.
void ForEachWord(std::string_view text, Spelling spelling, absl::FunctionRef<void(const Word& word)> visit,
                 const StopWords* stop_words = nullptr);

// Whether the text has white space of any script.
bool HasWhiteSpace(std::string_view text);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_TEXT_WORD_SPLITTER_H_
