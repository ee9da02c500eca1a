// Splits a term of a query into the words that a document would have. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_QUERY_PIECES_H_
#define SKEIN_STORAGE_SEARCH_QUERY_QUERY_PIECES_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {

struct QueryPiece {
  std::string text, accented;  // see Word
  bool is_ordinary, stands_apart;
  bool is_unspaced;   // Only a dictionary can tell where it begins and ends.
  size_t begin, end;  // the bytes of the term
};

std::vector<QueryPiece> SplitTerm(std::string_view term, Spelling spelling);
// The same for a term whose first word may lack its beginning, and so may begin with a mark such as a vowel sign.
std::vector<QueryPiece> SplitEndOfTerm(std::string_view term, Spelling spelling);
// A dictionary splits an unfinished word wrongly, and also the words before it. Visits the other ways to split a term
// with these pieces, in which the last word begins at any of the last few characters.
void ForEachOtherLastWord(std::string_view term, std::span<const QueryPiece> pieces, Spelling spelling,
                          absl::FunctionRef<void(std::span<const QueryPiece>)> visit);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_QUERY_PIECES_H_
