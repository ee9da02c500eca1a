// What FT.CREATE and FT.ALTER define. A definition is immutable once it is shared, so any thread may read it.
#ifndef SKEIN_STORAGE_SEARCH_SCHEMA_DEFINITION_H_
#define SKEIN_STORAGE_SEARCH_SCHEMA_DEFINITION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/call_once.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "storage/search/text/language.h"
#include "storage/search/text/words.h"
#include "storage/search/vector/vector_spec.h"

namespace skein::storage::json {
class Path;
}

namespace skein::storage::search {

inline constexpr size_t kMaxFields = 1024;
inline constexpr size_t kMaxPrefixes = 1024;
inline constexpr size_t kMaxStopWords = 4096;
inline constexpr size_t kMaxSynonyms = 256;  // in one group
// This limit applies to each name, path, prefix and stop word.
inline constexpr size_t kMaxNameBytes = 1024;
// This limit applies to the sum of the canonical arguments.
inline constexpr size_t kMaxDefinitionBytes = size_t{256} << 10;
inline constexpr double kMaxFieldWeight = 10000;

// A position in Definition::fields. FT.ALTER only appends fields, so it never changes.
using FieldId = uint16_t;
// These stand for Definition::language_field and score_field in a capture.
inline constexpr FieldId kLanguageFieldId = kMaxFields, kScoreFieldId = kMaxFields + 1;

enum class KeyType : uint8_t { kHash, kJson };
enum class FieldType : uint8_t { kText, kTag, kNumeric, kGeo, kVector };

// These return the words of FT.CREATE, such as "HASH" and "TEXT".
std::string_view KeyTypeName(KeyType type);
std::string_view FieldTypeName(FieldType type);

struct Field {
  bool sorts_in_lower_case() const { return sortable && !unnormalized && !case_sensitive; }

  std::string identifier;                  // the hash field or JSON path
  std::string name;                        // the name in queries: the argument of AS, or else the identifier
  std::shared_ptr<const json::Path> path;  // the parsed identifier; null in an index of hashes
  FieldType type = FieldType::kText;

  bool sortable = false;
  bool unnormalized = false;  // UNF
  bool no_index = false;
  bool index_empty = false;
  bool index_missing = false;
  bool suffix_trie = false;  // WITHSUFFIXTRIE has no effect

  bool no_stem = false;  // TEXT
  double weight = 1;     // TEXT

  bool case_sensitive = false;    // TAG
  std::optional<char> separator;  // TAG; by default a comma for hashes, and none for JSON

  VectorSpec vector;
};

// The groups of synonyms that contain each term. The first query that needs them fills them in.
struct SynonymLookup {
  absl::once_flag filled;
  std::multimap<std::string, std::string> groups;
};

struct Definition {
  std::optional<FieldId> FindField(std::string_view field_name) const;
  // Visits the fields of the schema, and then LANGUAGE_FIELD and SCORE_FIELD, until `visit` returns false.
  bool ForEachCapturedField(absl::FunctionRef<bool(FieldId, const Field&)> visit) const;
  // Whether the key starts with one of the prefixes.
  bool Covers(std::string_view key) const;
  Spelling spelling() const { return {accents, language == Language::kTurkish}; }

  std::string name;
  KeyType key_type = KeyType::kHash;
  std::vector<std::string> prefixes;  // never empty; the default is one empty prefix
  Language language = Language::kEnglish;
  double score = 1;
  StopWords stop_words;
  Accents accents = Accents::kKept;  // FOLDACCENTS
  std::string filter;                // an expression; if it is empty, all keys pass
  // The values of a document that replace `language` and `score`. Only the identifier and the path are set.
  std::optional<Field> language_field, score_field;
  std::map<std::string, std::vector<std::string>, std::less<>> synonyms;  // by group; the terms are in lower case
  std::shared_ptr<SynonymLookup> synonym_lookup = std::make_shared<SynonymLookup>();  // shared while those are the same
  std::vector<Field> fields;
};

// Parses the arguments that follow FT.CREATE. The message of an error is the complete reply to the client.
absl::StatusOr<Definition> ParseCreate(std::span<const std::string_view> arguments);

// Parses the arguments that follow the index name in FT.ALTER, and returns the extended definition.
absl::StatusOr<Definition> ParseAlter(const Definition& definition, std::span<const std::string_view> arguments);

// Parses the arguments that follow the index name in FT.SYNUPDATE, and returns the definition with those synonyms.
absl::StatusOr<Definition> ParseSynonyms(const Definition& definition, std::span<const std::string_view> arguments);

// Returns the arguments from which ParseCreate builds the same definition. They spell out the numeric defaults, so
// that a logged definition keeps its meaning in a later release.
std::vector<std::string> CanonicalArguments(const Definition& definition);

// Returns the definition as it was before FT.ALTER added the other fields.
Definition WithFirstFields(Definition definition, size_t fields);
// Returns how many fields at the start of two schemas are the same.
size_t CountCommonFields(const Definition& a, const Definition& b);
bool HaveSameFields(const Definition& a, const Definition& b);

// Whether an index can change from one definition to the other without being built anew: they differ only in their
// synonyms, and in that one has further fields.
bool AreCompatible(const Definition& a, const Definition& b);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_SCHEMA_DEFINITION_H_
