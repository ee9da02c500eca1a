#include "bus/api/topology.h"

#include <cstddef>

namespace skein::bus {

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
