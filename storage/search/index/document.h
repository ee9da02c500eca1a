// A document that has been parsed and split into words. Preparing one needs no access to the index, so several
// threads can do it beside queries.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_DOCUMENT_H_
#define SKEIN_STORAGE_SEARCH_INDEX_DOCUMENT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/search/index/capture.h"
#include "storage/search/index/stored_fields.h"
#include "storage/search/schema/definition.h"

namespace skein::storage::search {

struct PreparedField {
  // Stands in `sequence` between two values of a JSON array.
  static constexpr uint32_t kNextValue = UINT32_MAX;

  FieldId field = 0;
  UnixMillis expire_at = kNoExpiry;

  ValueForm form = ValueForm::kNone;
  std::string values;
  std::vector<std::string> terms;  // TEXT and TAG: the distinct tags, or words with their accents
  std::vector<uint32_t> sequence;  // TEXT: for each word of the text, its place in `terms`
  std::vector<uint64_t> keys;      // NUMERIC and GEO: the distinct ordered keys
  std::string vectors;             // VECTOR: one blob after the other
};

struct DocumentError {
  std::optional<FieldId> field;
  std::string message;
};

struct PreparedDocument {
  std::string key;
  DocumentHeader header;
  std::optional<Language> language;    // from LANGUAGE_FIELD, unless it is that of the index
  std::optional<double> score;         // from SCORE_FIELD
  std::vector<PreparedField> fields;   // those that the document has, in ascending order
  std::optional<DocumentError> error;  // A malformed value excludes the whole document.
};

PreparedDocument PrepareDocument(const Definition& definition, const Capture& capture);
// Whether the paths of the schema select the same values in two JSON documents. This is much faster than preparing one.
bool HaveSameIndexedValues(const Definition& definition, const Capture& a, const Capture& b);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_DOCUMENT_H_
