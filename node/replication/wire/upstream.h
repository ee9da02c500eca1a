// The address and identity of the node that a flow connects to.
#ifndef SKEIN_NODE_REPLICATION_WIRE_UPSTREAM_H_
#define SKEIN_NODE_REPLICATION_WIRE_UPSTREAM_H_

#include <cstdint>
#include <optional>
#include <string>

#include "bus/api/topology.h"

namespace skein::node {

struct Upstream {
  std::string host;  // a name or an address
  uint16_t port = 0;
  bool tls = false;
  std::string id;               // its node id (40 hex digits), in a cluster; else empty
  std::string shard_id = {};    // likewise
  uint64_t term = 0, copy = 0;  // see LogsyncRequest

  std::string address() const { return host + ":" + std::to_string(port); }
  // What identifies the node across its restarts. Outside a cluster, there is only the address that the operator gave.
  std::string name() const { return id.empty() ? address() : id; }
  bool operator==(const Upstream&) const = default;
};

// Nothing if the node has no address yet.
inline std::optional<Upstream> UpstreamOf(const bus::TopologyNode& node, bool tls_replication) {
  if (node.ip().empty()) return std::nullopt;
  const bool tls = (tls_replication && node.tls_port != 0) || node.port == 0;
  return Upstream{node.ip(), tls ? node.tls_port : node.port, tls, node.id(), node.shard_id()};
}

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_UPSTREAM_H_
