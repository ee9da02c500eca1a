// Fetches the graphs of search indexes from this node's primary with LOGSYNC GRAPH (node/replication/PROTOCOL.md). It
// has its own blocking connection, so a failure here never affects replication.
#ifndef SKEIN_NODE_SERVER_PRIMARY_GRAPHS_H_
#define SKEIN_NODE_SERVER_PRIMARY_GRAPHS_H_

#include <atomic>
#include <memory>

#include "node/replication/host.h"
#include "node/replication/role/role_status.h"
#include "node/search/graph_source.h"

namespace skein::node {

// See PrimaryGraphsFactory. The source connects when it is first read.
std::unique_ptr<GraphSource> GraphsOfPrimary(const ReplicationHost* node, const RoleStatus& role,
                                             const std::atomic<bool>* cancel);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_PRIMARY_GRAPHS_H_
