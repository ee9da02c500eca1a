// A replica must have all databases of its primary, or their keys would be unreachable after a failover. Pure.
#ifndef SKEIN_NODE_REPLICATION_SEND_DATABASE_CHECK_H_
#define SKEIN_NODE_REPLICATION_SEND_DATABASE_CHECK_H_

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "node/replication/wire/logsync.h"

namespace skein::node {

// Whether this node may serve the replica. `topology` is null outside a cluster. The message is an error reply.
absl::Status CheckReplicaDatabases(const bus::Topology* topology, const LogsyncRequest& replica);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_DATABASE_CHECK_H_
