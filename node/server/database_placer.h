// Performs this node's steps in changes of database placements (node/databases/README.md). It keeps no state: the bus
// publishes a topology regularly, and the remaining steps are derived from each topology.
#ifndef SKEIN_NODE_SERVER_DATABASE_PLACER_H_
#define SKEIN_NODE_SERVER_DATABASE_PLACER_H_

#include "bus/api/topology.h"
#include "node/server/bus_handle.h"
#include "node/server/loop_group.h"
#include "node/shards/shard_set.h"

namespace skein::node {

// Call it on a loop, after all loops have applied `topology`.
void ReviewPlacements(const bus::TopologyPtr& topology, const ShardSet& shards, LoopGroup* loops, BusHandle* bus);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_DATABASE_PLACER_H_
