// What the bus adds to this node's account of itself (proto::NodeStatus): how it sees the cluster, and what has
// happened.
#ifndef SKEIN_BUS_OWN_VIEW_H_
#define SKEIN_BUS_OWN_VIEW_H_

#include <string>

#include "bus/cluster_events.h"
#include "bus/topology.h"

namespace skein::bus {

// Serialized. The last events only with `details`.
std::string OwnView(const Topology& topology, const ClusterEvents& events, bool details);

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWN_VIEW_H_
