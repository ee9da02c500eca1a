// REPLICAOF and FAILOVER in an unsharded cluster, where only the bus may change a node's role.
#ifndef SKEIN_NODE_COMMANDS_SERVER_UNSHARDED_ROLES_H_
#define SKEIN_NODE_COMMANDS_SERVER_UNSHARDED_ROLES_H_

#include "node/api/call.h"
#include "node/replication/replication.h"

namespace skein::node {

// Succeeds only if it asks for the role that the node has.
void UnshardedReplicaOf(Call& call);

// Asks the bus for a coordinated failover, and replies with its outcome.
void UnshardedFailover(Call& call, const FailoverRequest& request);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_UNSHARDED_ROLES_H_
