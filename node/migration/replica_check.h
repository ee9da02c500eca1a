// Which of a primary's replicas still lack the records of a migration. No I/O.
#ifndef SKEIN_NODE_MIGRATION_REPLICA_CHECK_H_
#define SKEIN_NODE_MIGRATION_REPLICA_CHECK_H_

#include <vector>

#include "bus/api/topology.h"
#include "node/shards/ack_board.h"
#include "storage/base/types.h"

namespace skein::node {

struct ReplicaGoal {
  std::vector<storage::Lsn> ends;  // by storage shard
  bool durable = false;            // a replica with an AOF must have synced it that far
  bool unreachable_too = false;    // includes suspected and failed replicas, if they could return and be elected
  bool only_in_sync = false;       // instead, exactly the members of the governed shard are included
};

// A replica of this node that has not reached the goal, or null. `flows` is from AckBoard::Look.
const bus::TopologyNode* FindLaggingReplica(const bus::Topology& topology, std::vector<AckBoard::View> flows,
                                            const ReplicaGoal& goal);

// Under write-commit quorum: a replica of this node that is not an in-sync copy, or null. With `skips_unpromoted`,
// replicas that are never promoted automatically do not count.
const bus::TopologyNode* FindReplicaNotInSync(const bus::Topology& topology, bool skips_unpromoted);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_REPLICA_CHECK_H_
