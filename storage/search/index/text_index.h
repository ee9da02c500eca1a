// The inverted index that all text fields share. Postings have only counts. The positions are in each document's stored
// fields, as the sequence of its word IDs.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_TEXT_INDEX_H_
#define SKEIN_STORAGE_SEARCH_INDEX_TEXT_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/search/index/dictionary.h"
#include "storage/search/index/document.h"
#include "storage/search/index/stored_fields.h"

namespace skein::storage::search {

class TextIndex {
 public:
  // Appends the words of a stored text field, and advances `position` past them.
  static void ReadWords(const StoredField& stored, uint32_t* position, std::vector<WordOccurrence>* words);
  // Returns what a stored field of any type adds to the length of its document.
  static uint64_t LengthOf(const Field& field, const StoredField& stored);

  const Dictionary& terms() const { return terms_; }
  uint64_t postings() const { return postings_; }
  uint64_t words() const { return words_; }
  size_t memory() const { return terms_.memory() + posting_bytes_; }

  // Returns the entries of a stored field. It adds new words to the dictionary, so Update must follow. `language` is
  // that of the document, if it has its own.
  std::string Encode(const Definition& definition, const PreparedField& prepared, std::optional<Language> language);
  // Changes the postings that differ between two sequences of stored fields, either of which may be empty.
  void Update(const Definition& definition, DocId doc, std::string_view before, std::string_view after);

 private:
  // Returns the stems of each word, or nothing if those of the dictionary are enough.
  std::vector<StemIds> InternOwnStems(std::span<const TermId> words, std::span<const std::string> accented,
                                      std::optional<Language> own, Language usual);
  // Returns one value for each occurrence of a word or stem, in sorted order. The low 16 bits of a value hold the
  // field, and the higher bits hold the term ID.
  std::vector<uint64_t> Occurrences(const Definition& definition, std::string_view fields, uint64_t* words) const;
  void UpdateTerm(TermId id, DocId doc, std::span<const uint64_t> before, std::span<const uint64_t> after);
  void EraseWord(TermId id);
  void EraseStemIfUnused(TermId id);

  Dictionary terms_;
  uint64_t postings_ = 0, words_ = 0;
  size_t posting_bytes_ = 0;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_TEXT_INDEX_H_
