// Writes and reads the blocks of a saved graph. README.md describes their format.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_SAVED_GRAPH_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_SAVED_GRAPH_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "storage/search/vector/hnsw_graph.h"
#include "storage/search/vector/vector_index.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search::ann {

// As VectorIndex::SaveGraph and LoadGraph.
std::string SaveGraphBlock(const VectorStore& store, const HnswGraph& graph, GraphSaveCursor* cursor);
absl::Status LoadGraphBlock(std::string_view block, const VectorStore& store, HnswGraph* graph);

// Appends the checksum with which a block ends.
void SealGraphBlock(std::string* block);

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_SAVED_GRAPH_H_
