// What the bus adds to this node's account of itself (proto::NodeStatus): how it sees the cluster, and what has
// happened.
#ifndef SKEIN_BUS_RUNTIME_OWN_VIEW_H_
#define SKEIN_BUS_RUNTIME_OWN_VIEW_H_

#include <string>

#include "bus/api/topology.h"
#include "bus/runtime/cluster_events.h"

namespace skein::bus {

// Serialized. The last events only with `details`.
std::string OwnView(const Topology& topology, const ClusterEvents& events, bool details);

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_OWN_VIEW_H_
