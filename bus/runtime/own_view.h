// The bus's part of proto::NodeStatus: this node's view of the cluster, and recent events.
#ifndef SKEIN_BUS_RUNTIME_OWN_VIEW_H_
#define SKEIN_BUS_RUNTIME_OWN_VIEW_H_

#include <string>

#include "bus/api/topology.h"
#include "bus/runtime/cluster_events.h"

namespace skein::bus {

// Returns it serialized. Events are included only with `details`.
std::string OwnView(const Topology& topology, const ClusterEvents& events, bool details);

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_OWN_VIEW_H_
