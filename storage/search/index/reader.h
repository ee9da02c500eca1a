// What one query sees of an index: the documents of some slots, at one time.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_READER_H_
#define SKEIN_STORAGE_SEARCH_INDEX_READER_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/types.h"
#include "storage/search/index/doc_set.h"
#include "storage/search/index/posting_list.h"
#include "storage/search/index/stored_fields.h"
#include "storage/search/index/types.h"
#include "storage/search/schema/definition.h"

namespace skein::storage::search {

class Index;
class VectorIndex;
struct IndexContent;

// The values of one field as the index keeps them. Documents with equal encodings have equal values.
struct EncodedValues {
  bool operator==(const EncodedValues&) const = default;

  ValueForm form = ValueForm::kNone;
  std::string_view bytes;
};

// Any number of readers may use an index while nothing changes it. A change invalidates them, and all IDs and views
// that they have returned. Unless a method says otherwise, it leaves out other slots, expired keys and expired fields.
// A method that takes a field requires one of the matching type. A NOINDEX field matches nothing.
class IndexReader {
 public:
  // The cost is proportional to the number of documents that are left out.
  IndexReader(const Index& index, const SlotMask& slots, UnixMillis now);
  // Sees all slots.
  IndexReader(const Index& index, UnixMillis now);

  const Definition& definition() const { return definition_; }

  // Documents.
  const DocSet& all() const;
  std::optional<DocId> FindKey(std::string_view key) const;
  std::string_view KeyOf(DocId doc) const;
  uint16_t SlotOf(DocId doc) const;
  // Returns the first value. That of a vector field is always missing.
  StoredValue ValueOf(DocId doc, FieldId field) const;
  // Visits the values in order, until `visit` returns false. A TEXT field has only its first, unless it is SORTABLE.
  void ForEachValue(DocId doc, FieldId field, absl::FunctionRef<bool(const StoredValue&)> visit) const;
  // Replaces `values` with those of the fields, which must be in ascending order. It reads the document only once.
  void ReadEncoded(DocId doc, std::span<const FieldId> fields, std::span<EncodedValues> values) const;
  // Overlaps the cache misses of reading the keys, values or words of many documents. Call it for each position in
  // turn.
  void PrefetchAhead(std::span<const DocId> docs, size_t position) const;
  bool HasExpired(DocId doc, FieldId field) const;
  // Returns the documents without a value in a field that has INDEXMISSING.
  DocSet MatchMissing(FieldId field) const;

  // Text. Words and stems are separate terms, and a stem is entered only for a word that differs from it. An empty
  // value of an INDEXEMPTY field is the word "". The dictionary includes the terms of documents that are left out.
  TermId FindWord(std::string_view folded_word) const;
  TermId FindStem(std::string_view stem) const;
  // Visits the words from `first` on, in the order of their bytes.
  void ForEachWordFrom(std::string_view first, TermVisitor visit) const;
  // Takes constant time, because it also counts the documents that are left out.
  uint64_t EstimateDocuments(TermId term) const;
  // Returns the documents that have any of the terms in any of the fields. It ignores kNoTerm.
  DocSet MatchTerms(std::span<const TermId> terms, const FieldMask& fields) const;
  // Replaces `words` with those of the document, in the order of their positions.
  void ReadWords(DocId doc, std::vector<WordOccurrence>* words) const;
  // Returns the stems under which the occurrence is also indexed.
  StemIds StemsOf(const WordOccurrence& occurrence) const;

  // Statistics for scoring. Each adds up exactly over disjoint sets of slots. Lengths are in kLengthUnit.
  uint64_t total_length() const { return total_length_; }
  uint64_t LengthOf(DocId doc) const;
  void PrefetchLength(DocId doc) const;
  // The factor for the scores of a document: its SCORE_FIELD, or else the SCORE of the index.
  double ScoreOf(DocId doc) const;
  uint64_t CountDocuments(TermId term) const;
  // The cursor leaves nothing out. Seek it to a matching document, and check HasExpired.
  PostingCursor Postings(TermId term) const;

  // Tags. The caller folds their case unless the field is CASESENSITIVE. The dictionary includes the tags of
  // documents that are left out.
  TermId FindTag(FieldId field, std::string_view tag) const;
  void ForEachTagFrom(FieldId field, std::string_view first, TermVisitor visit) const;
  DocSet MatchTags(FieldId field, std::span<const TermId> tags) const;
  // Visits the tags that a visible document has, in the order of their bytes, for FT.TAGVALS.
  void ForEachVisibleTag(FieldId field, TermVisitor visit) const;

  // Numbers and positions. A document with several values matches if any of them does.
  DocSet MatchRange(FieldId field, const NumberRange& range) const;
  DocSet MatchRadius(FieldId field, GeoPoint center, double meters) const;
  // Visits the values of an indexed numeric field in order, until `visit` returns false. It visits a document once
  // for each of its distinct values.
  void ForEachNumber(FieldId field, bool descending, absl::FunctionRef<bool(double, DocId)> visit) const;

  // Vectors are labelled with document IDs. The vector index leaves nothing out, so if HidesAny is true, a search
  // needs a filter that has passed through Visible.
  const VectorIndex& vectors(FieldId field) const;
  bool HidesAny(FieldId field) const;
  DocSet Visible(FieldId field, DocSet docs) const;

 private:
  const DocSet* ExpiredIn(FieldId field) const;

  const Definition& definition_;
  const IndexContent& content_;
  DocSet hidden_;
  std::optional<DocSet> visible_;                    // set if any document is hidden
  std::vector<std::pair<FieldId, DocSet>> expired_;  // the fields that have expired in any visible document
  DocSet with_expired_text_;
  uint64_t total_length_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_READER_H_
