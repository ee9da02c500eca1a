// Client IDs that are unique in a sharded cluster. Pure.
//
// Each node counts its connections from a starting point that follows from its node ID. ClientState::id is therefore
// valid in the whole cluster, and any node can tell where a client is connected. The starting points are random numbers
// of 52 bits, so IDs stay below 2^53, where JavaScript represents them exactly. Among 100 nodes, the closest two are
// typically 3 * 10^11 connections apart.
#ifndef SKEIN_NODE_API_CLIENT_IDS_H_
#define SKEIN_NODE_API_CLIENT_IDS_H_

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "bus/api/topology.h"

namespace skein::node {

// Smaller IDs do not identify a node. They come from a node that was starting for the first time and had no node ID
// yet.
inline constexpr uint64_t kLeastClusterClientId = uint64_t{1} << 40;

inline uint64_t FirstClientId(std::string_view node_id) {
  const std::string_view digits = node_id.substr(0, 13);
  uint64_t offset = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), offset, 16);
  return kLeastClusterClientId + offset;
}

// Returns the only node that can have this client (0 is this node), or kNobody if the ID identifies no node. Only that
// node knows whether the client exists. The time is linear in the number of nodes.
inline bus::NodeIndex NodeOfClient(const bus::Topology& topology, uint64_t client_id) {
  bus::NodeIndex found = bus::kNobody;
  uint64_t nearest = 0;
  for (size_t i = 0; i < topology.nodes.size(); ++i) {
    const bus::TopologyNode& node = topology.nodes[i];
    if (node.handshake) continue;
    const uint64_t first = FirstClientId(node.id());
    if (first > client_id || first <= nearest) continue;
    nearest = first;
    found = static_cast<bus::NodeIndex>(i);
  }
  return found;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_CLIENT_IDS_H_
