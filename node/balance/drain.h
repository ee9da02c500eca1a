// The progress of CLUSTER DRAIN on this node. Pure functions of the topology.
#ifndef SKEIN_NODE_BALANCE_DRAIN_H_
#define SKEIN_NODE_BALANCE_DRAIN_H_

#include <cstdint>
#include <string_view>

#include "bus/api/topology.h"

namespace skein::node {

// The primary of this node's group; the node itself if it knows of none.
const bus::TopologyNode& OwnPrimary(const bus::Topology& cluster);

// Whether this node is leaving the cluster, or its shard is being drained.
bool IsMarkedForDrain(const bus::Topology& cluster);

// Whether a primary with an explicit list of voters would lose its majority without this node and the others that are
// leaving.
bool IsNeededForLease(const bus::Topology& cluster);

inline constexpr std::string_view kSlotsToMove = "slots to move";
inline constexpr std::string_view kAnotherVoter = "another node to vote in its place";

// For a node that is marked for a drain, describes what has yet to happen. Empty if the node can be removed. `replicas`
// is the number of replicas that each primary must keep.
std::string_view DrainWaitsFor(const bus::Topology& cluster, uint32_t replicas);

// Whether this node is the replica that should take over from a primary that is leaving.
bool ShallSucceed(const bus::Topology& cluster);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_DRAIN_H_
