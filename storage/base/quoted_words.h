// Splits a line into words as Redis does for redis.conf, inline commands and AOF manifests. The functions are pure.
//
// White space separates words, and a zero byte ends the line. A word may end in "…", with the escapes \n \r \t \b \a
// \\ \" and \xHH, or in '…', with only the escape \'.
#ifndef SKEIN_STORAGE_BASE_QUOTED_WORDS_H_
#define SKEIN_STORAGE_BASE_QUOTED_WORDS_H_

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace skein::storage {

// Appends the words to `words`. Those without quotes are views of `line`, and the others are kept in `unquoted`.
// Returns false if a quote is not closed, or if a word continues after its closing quote.
bool SplitQuotedWords(std::string_view line, std::deque<std::string>* unquoted, std::vector<std::string_view>* words);
// Returns copies of those words, or nothing if the quotes are unbalanced.
std::optional<std::vector<std::string>> SplitQuotedWords(std::string_view line);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_QUOTED_WORDS_H_
