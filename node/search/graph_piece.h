// Graphs are saved, sent and restored in pieces. A piece is a sequence of blocks (storage/search/vector/README.md),
// each preceded by its length in four bytes.
#ifndef SKEIN_NODE_SEARCH_GRAPH_PIECE_H_
#define SKEIN_NODE_SEARCH_GRAPH_PIECE_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "storage/search/vector/vector_index.h"

namespace skein::node {

// Pieces are small, because restoring a piece blocks queries, and saving a piece blocks changes to the index.
inline constexpr size_t kGraphPieceBytes = size_t{512} << 10;
inline constexpr size_t kMaxGraphPieceBytes = 2 * kGraphPieceBytes;

inline size_t LinkedVectors(const storage::search::VectorStats& stats) {
  return stats.vectors + stats.deleted - stats.unlinked;
}

std::string SaveGraphPiece(const storage::search::VectorIndex& vectors, storage::search::GraphSaveCursor* cursor);
// Loads all blocks that are intact, and returns the first error.
absl::Status LoadGraphPiece(std::string_view piece, storage::search::VectorIndex* vectors);
// Returns the longest prefix that consists of whole blocks.
std::string_view WholeGraphBlocks(std::string_view bytes);

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_GRAPH_PIECE_H_
