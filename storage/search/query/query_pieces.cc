#include "storage/search/query/query_pieces.h"

#include <unicode/utf8.h>

#include <algorithm>
#include <utility>

#include "storage/search/query/query.h"
#include "storage/search/text/word_splitter.h"

namespace skein::storage::search {

std::vector<QueryPiece> SplitTerm(std::string_view term, Spelling spelling) {
  std::vector<QueryPiece> pieces;
  size_t end = 0;
  ForEachWord(term, spelling, [&](const Word& word) {
    if (word.kind == Word::Kind::kGap || pieces.size() > kMaxQueryClauses) return;
    const bool is_ordinary = word.kind == Word::Kind::kOrdinary;
    const bool apart = is_ordinary ? HasWhiteSpace(term.substr(end, word.begin - end)) : word.begin > end;
    pieces.push_back({std::string(word.text), std::string(word.accented), is_ordinary, apart, word.is_unspaced,
                      word.begin, word.end});
    end = word.end;
  });
  return pieces;
}

std::vector<QueryPiece> SplitEndOfTerm(std::string_view term, Spelling spelling) {
  std::vector<QueryPiece> pieces = SplitTerm(term, spelling);
  if (pieces.empty() || !pieces.front().is_ordinary) return pieces;
  // The underscore stands for the character to which the marks belong.
  QueryPiece marks = SplitTerm("_" + std::string(term.substr(0, pieces.front().begin)), spelling).front();
  marks.text.erase(0, 1);
  marks.accented.erase(0, 1);
  if (--marks.end == pieces.front().begin) {
    pieces.front().text.insert(0, marks.text);
    pieces.front().accented.insert(0, marks.accented);
  } else if (!marks.text.empty()) {
    pieces.insert(pieces.begin(), std::move(marks));
  }
  return pieces;
}

void ForEachOtherLastWord(std::string_view term, std::span<const QueryPiece> pieces, Spelling spelling,
                          absl::FunctionRef<void(std::span<const QueryPiece>)> visit) {
  constexpr int kMostCharacters = 16;
  constexpr size_t kMostBytesToSplit = 256;
  auto first = pieces.end();
  while (first != pieces.begin() && (first - 1)->is_unspaced &&
         (first == pieces.end() || (first - 1)->end == first->begin) &&
         pieces.back().end - (first - 1)->begin <= kMostBytesToSplit)
    --first;
  if (first == pieces.end()) return;
  const std::string_view run = term.substr(first->begin, pieces.back().end - first->begin);
  int characters = 0;
  for (size_t at = run.size(); at-- > 0 && characters < kMostCharacters;) {
    if (U8_IS_TRAIL(run[at])) continue;
    ++characters;
    const std::string last = NormalizeWord(run.substr(at), spelling);
    if (last.empty()) continue;
    std::vector<QueryPiece> reading = SplitTerm(run.substr(0, at), spelling);
    reading.push_back({last, last, true, false, true, at, run.size()});
    reading.front().stands_apart = first->stands_apart;
    reading.insert(reading.begin(), pieces.begin(), first);
    if (!std::ranges::equal(reading, pieces, {}, &QueryPiece::text, &QueryPiece::text)) visit(reading);
  }
}

}  // namespace skein::storage::search
