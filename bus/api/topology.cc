#include "bus/api/topology.h"

#include <algorithm>
#include <cstddef>

namespace skein::bus {

const TopologyNode* Topology::Find(std::string_view id) const {
  const auto found = std::ranges::find(nodes, id, &TopologyNode::id);
  return found != nodes.end() ? &*found : nullptr;
}

const TopologyNode* Topology::LivePrimaryOf(std::string_view shard_id) const {
  const auto found = std::ranges::find_if(
      nodes, [&](const TopologyNode& node) { return node.primary && !node.fail && node.shard_id() == shard_id; });
  return found != nodes.end() ? &*found : nullptr;
}

bool IsRefreshOf(const Topology& before, Topology next) {
  if (next.nodes.size() != before.nodes.size()) return false;
  next.version = before.version;
  for (size_t i = 0; i < next.nodes.size(); ++i) {
    TopologyNode& node = next.nodes[i];
    const TopologyNode& old = before.nodes[i];
    if (node.identity != old.identity && *node.identity == *old.identity) node.identity = old.identity;
    node.offset = old.offset;
    node.ping_sent_ms = old.ping_sent_ms;
    node.pong_received_ms = old.pong_received_ms;
  }
  return next == before;
}

}  // namespace skein::bus
