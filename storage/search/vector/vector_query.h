// The arguments and results of queries on a VectorIndex.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_QUERY_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace skein::storage::search {

// The documents that a query may return. It may include documents without a vector.
class VectorFilter {
 public:
  virtual ~VectorFilter() = default;
  // The number of documents. It only guides the choice of a strategy, so an estimate will do.
  virtual size_t Size() const = 0;
  virtual bool Contains(uint32_t document) const = 0;
  // Visits each document once, until `visit` returns false.
  virtual void ForEach(absl::FunctionRef<bool(uint32_t)> visit) const = 0;
};

enum class VectorStrategy : uint8_t {
  kAutomatic,
  kScan,  // compares the query with every document that passes the filter, so the answer is exact
  kWalk,  // searches the graph, unless much of it is unlinked or it yields too few documents
};

struct VectorQuery {
  std::string_view vector = {};          // as the client sent it; an invalid one gives an error
  const VectorFilter* filter = nullptr;  // null allows all documents
  std::optional<uint32_t> ef_runtime = {};
  std::optional<double> epsilon = {};
  VectorStrategy strategy = VectorStrategy::kAutomatic;
  // A query with more hits than this fails with ResourceExhausted.
  size_t max_hits = SIZE_MAX;
  // Orders documents at equal distances, and so decides which are among the nearest. The default is by number.
  std::function<bool(uint32_t, uint32_t)> before = {};
  // Called with the number of vectors and documents examined, a few hundred at a time. An error ends the query.
  std::function<absl::Status(size_t)> charge = {};
};

struct VectorHit {
  uint32_t document = 0;
  // The distance to the document's nearest vector. It is never NaN, and does not depend on the strategy or processor.
  double distance = 0;

  bool operator==(const VectorHit&) const = default;
};

struct VectorResult {
  std::vector<VectorHit> hits;
  VectorStrategy strategy = VectorStrategy::kScan;  // the strategy that produced the hits
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_QUERY_H_
