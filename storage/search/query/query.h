// A parsed query. It owns its data and does not depend on the documents, so any number of threads may read it.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_QUERY_H_
#define SKEIN_STORAGE_SEARCH_QUERY_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/search/index/types.h"
#include "storage/search/query/query_options.h"
#include "storage/search/query/term_pattern.h"
#include "storage/search/schema/definition.h"
#include "storage/search/vector/vector_query.h"

namespace skein::storage::search {

// This limit applies to the text together with each use of a parameter.
inline constexpr size_t kMaxQueryBytes = size_t{4} << 20;
inline constexpr size_t kMaxQueryDepth = 128;
// Each word, tag, field name and unary operator is a clause.
inline constexpr size_t kMaxQueryClauses = 32768;
inline constexpr size_t kMaxQueryDistances = 16;
inline constexpr uint32_t kMaxQueryWeight = 1'000'000;
// This limit applies to the k of KNN, and to the offset and the count of LIMIT.
inline constexpr size_t kMaxSearchResults = 1'000'000;

// The arguments of KNN or VECTOR_RANGE.
struct VectorClause {
  FieldId field = 0;
  std::string vector;
  size_t k = 0;       // KNN
  double radius = 0;  // VECTOR_RANGE
  std::optional<uint32_t> ef_runtime;
  std::optional<double> epsilon;
  VectorStrategy strategy = VectorStrategy::kAutomatic;
  std::optional<size_t> distance;  // a position in Query::distance_names; always set for KNN
};

struct QueryNode {
  enum class Kind : uint8_t {
    kAll,
    kNothing,
    kAnd,
    kOr,
    kNot,
    kOptional,
    kText,
    kTags,
    kRange,
    kRadius,
    kMissing,
    kVectorRange,
  };

  explicit QueryNode(Kind node_kind) : kind(node_kind) {}

  // Whether the node contains words outside negations.
  bool HasScoredText() const;

  Kind kind;
  std::optional<double> weight;
  std::vector<std::unique_ptr<QueryNode>> children;

  // kAnd. A phrase has a slop of 0 and is in order.
  std::optional<uint32_t> slop;
  bool in_order = false;

  std::vector<TermPattern> patterns;  // one for kText; the alternatives for kTags
  std::vector<std::string> stems;     // kText, if other forms of the word match too
  FieldMask text_fields;              // kText

  FieldId field = 0;                     // kTags, kRange, kRadius and kMissing
  NumberRange range;                     // kRange
  GeoPoint center;                       // kRadius
  double meters = 0;                     // kRadius
  std::unique_ptr<VectorClause> vector;  // kVectorRange
};

struct Query {
  // Whether scores depend on TextStatistics.
  bool HasScoredText() const { return root->HasScoredText(); }
  size_t memory() const;
  // The matches depend only on this many of the schema's first fields. The result is at least 1.
  size_t fields_needed() const;

  std::unique_ptr<QueryNode> root;
  // Keeps the k matches of `root` that come first by distance, and then by key.
  std::optional<VectorClause> knn;
  std::vector<std::string> distance_names;
  std::optional<std::vector<std::string>> in_keys;
  int dialect = 2;
};

// The message of an error is the complete reply to the client. The query remains valid after FT.ALTER.
absl::StatusOr<Query> ParseQuery(const Definition& definition, std::string_view text, const QueryOptions& options);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_QUERY_H_
