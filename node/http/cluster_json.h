// What the console shows, as JSON: the cluster as this node sees it, and what its members say of themselves.
#ifndef SKEIN_NODE_HTTP_CLUSTER_JSON_H_
#define SKEIN_NODE_HTTP_CLUSTER_JSON_H_

#include <cstdint>
#include <functional>
#include <string>

#include "bus/api/topology.h"
#include "bus/timeline/entry.h"
#include "node/http/accounts.h"

namespace skein::node {

struct ClusterView {
  const bus::Topology* cluster;
  int64_t unix_ms;
  // Null: it has said nothing lately.
  std::function<const Told*(const std::string& id)> told;
  bus::timeline::Entries events;  // newest first
};

// A member a line; the latest slow commands of all, and the timeline.
std::string ClusterJson(const ClusterView& view);
// One member with everything it says of itself; `details` may be null. Nothing about others.
std::string NodeJson(const ClusterView& view, const bus::TopologyNode& node, const Told* details);

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_CLUSTER_JSON_H_
