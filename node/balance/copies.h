// Which nodes of a topology hold a usable copy of their shard's data. Pure.
#ifndef SKEIN_NODE_BALANCE_COPIES_H_
#define SKEIN_NODE_BALANCE_COPIES_H_

#include <cstdint>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

inline bool IsSuspected(const bus::TopologyNode& node) { return node.fail || node.pfail; }
// A node that has stopped loses its link long before it is suspected.
inline bool IsRunning(const bus::TopologyNode& node) { return node.link_up && !IsSuspected(node); }

// Under write-commit quorum, only a node that is in sync can be elected. `node` is one of cluster.nodes.
bool MayBeElected(const bus::Topology& cluster, const bus::TopologyNode& node);

// Returns for each node whether it is a running replica that has the data and is not leaving the cluster.
std::vector<bool> FindWorkingReplicas(const bus::Topology& cluster);
// Returns the number of working replicas of each primary, by node index.
std::vector<uint32_t> CountWorkingReplicas(const bus::Topology& cluster);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_COPIES_H_
