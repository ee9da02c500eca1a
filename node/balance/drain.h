// How far the drain of this node has come, by the topology. Pure.
#ifndef SKEIN_NODE_BALANCE_DRAIN_H_
#define SKEIN_NODE_BALANCE_DRAIN_H_

#include <cstdint>
#include <string_view>

#include "bus/api/topology.h"

namespace skein::node {

// The primary of this node's group; the node itself if it knows of none.
const bus::TopologyNode& OwnPrimary(const bus::Topology& cluster);

// Whether this node leaves, or its group drains.
bool IsMarkedForDrain(const bus::Topology& cluster);

// Whether a primary that names its voters would have no majority without this node and the others that depart.
bool IsNeededForLease(const bus::Topology& cluster);

inline constexpr std::string_view kSlotsToMove = "slots to move";
inline constexpr std::string_view kAnotherVoter = "another node to vote in its place";

// Of a node that leaves or whose group drains: what has yet to happen, in words. Empty: the cluster can do without it.
// `replicas`: how many each primary shall keep.
std::string_view DrainWaitsFor(const bus::Topology& cluster, uint32_t replicas);

// Whether this node is the replica that shall take over from a primary that leaves.
bool ShallSucceed(const bus::Topology& cluster);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_DRAIN_H_
