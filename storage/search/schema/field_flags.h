// The options of a field that take no argument. The parser and the canonical form share this table.
#ifndef SKEIN_STORAGE_SEARCH_SCHEMA_FIELD_FLAGS_H_
#define SKEIN_STORAGE_SEARCH_SCHEMA_FIELD_FLAGS_H_

#include <string_view>

#include "storage/search/schema/definition.h"

namespace skein::storage::search {

constexpr unsigned FieldTypeBit(FieldType type) { return 1u << static_cast<unsigned>(type); }

struct FieldFlag {
  std::string_view name;
  bool Field::*member;
  unsigned types;  // the FieldTypeBit of each type that accepts it
};

inline constexpr FieldFlag kFieldFlags[] = {
    {"NOSTEM", &Field::no_stem, FieldTypeBit(FieldType::kText)},
    {"CASESENSITIVE", &Field::case_sensitive, FieldTypeBit(FieldType::kTag)},
    {"WITHSUFFIXTRIE", &Field::suffix_trie, FieldTypeBit(FieldType::kText) | FieldTypeBit(FieldType::kTag)},
    {"INDEXEMPTY", &Field::index_empty, FieldTypeBit(FieldType::kText) | FieldTypeBit(FieldType::kTag)},
    {"INDEXMISSING", &Field::index_missing, ~0u},
    {"SORTABLE", &Field::sortable, ~FieldTypeBit(FieldType::kVector)},
    {"UNF", &Field::unnormalized, ~FieldTypeBit(FieldType::kVector)},
    {"NOINDEX", &Field::no_index, ~FieldTypeBit(FieldType::kVector)},
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_SCHEMA_FIELD_FLAGS_H_
