// Runs one query: chooses between walking the graph and scanning, and turns nodes into documents.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SEARCH_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SEARCH_H_

#include <cstddef>
#include <optional>

#include "absl/status/statusor.h"
#include "storage/search/vector/hnsw_graph.h"
#include "storage/search/vector/vector_query.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search::ann {

// Returns the `k` nearest documents, limited to `radius` if it is set. `graph` may be null.
absl::StatusOr<VectorResult> SearchVectors(const VectorStore& store, const HnswGraph* graph, const VectorQuery& query,
                                           size_t k, std::optional<double> radius);

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_SEARCH_H_
