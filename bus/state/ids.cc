#include "bus/state/ids.h"

#include "storage/base/hex.h"

namespace skein::bus {

NodeId NodeId::Make(Random* random) {
  NodeId id;
  do {
    for (auto& b : id.bytes_) b = static_cast<uint8_t>(random->Next() >> 24);
  } while (id.empty());
  return id;
}

std::optional<NodeId> NodeId::FromBytes(std::string_view bytes) {
  NodeId id;
  if (bytes.size() != id.bytes_.size()) return std::nullopt;
  std::memcpy(id.bytes_.data(), bytes.data(), bytes.size());
  if (id.empty()) return std::nullopt;
  return id;
}

std::optional<NodeId> NodeId::FromHex(std::string_view hex) {
  NodeId id;
  if (!storage::FromHex(hex, id.bytes_) || id.empty()) return std::nullopt;
  return id;
}

std::string NodeId::Hex() const { return storage::HexOf(bytes_); }

}  // namespace skein::bus
