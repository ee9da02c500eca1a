#include "node/search/graph_piece.h"

#include <cstdint>
#include <cstring>
#include <optional>

namespace skein::node {
namespace {

std::optional<std::string_view> TakeGraphBlock(std::string_view* bytes) {
  uint32_t size = 0;
  if (bytes->size() < sizeof size) return std::nullopt;
  std::memcpy(&size, bytes->data(), sizeof size);
  if (size == 0 || size > bytes->size() - sizeof size) return std::nullopt;
  const std::string_view block = bytes->substr(sizeof size, size);
  bytes->remove_prefix(sizeof size + size);
  return block;
}

}  // namespace

std::string SaveGraphPiece(const storage::search::VectorIndex& vectors, storage::search::GraphSaveCursor* cursor) {
  constexpr int kMostBlocks = 8;  // Unlinked vectors take time, but add no bytes.
  std::string piece;
  for (int i = 0; i < kMostBlocks && piece.size() < kGraphPieceBytes && !cursor->done(); ++i) {
    const std::string block = vectors.SaveGraph(cursor);
    const auto size = static_cast<uint32_t>(block.size());
    piece.append(reinterpret_cast<const char*>(&size), sizeof size).append(block);
  }
  return piece;
}

absl::Status LoadGraphPiece(std::string_view piece, storage::search::VectorIndex* vectors) {
  absl::Status status;
  while (const auto block = TakeGraphBlock(&piece)) status.Update(vectors->LoadGraph(*block));
  if (!piece.empty()) status.Update(absl::DataLossError("a block of the saved graph is incomplete"));
  return status;
}

std::string_view WholeGraphBlocks(std::string_view bytes) {
  std::string_view rest = bytes;
  while (TakeGraphBlock(&rest).has_value()) {
  }
  return bytes.substr(0, bytes.size() - rest.size());
}

}  // namespace skein::node
