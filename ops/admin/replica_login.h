// Finds out whether a change of passwords or users locks replicas out at their next connection.
#ifndef SKEIN_OPS_ADMIN_REPLICA_LOGIN_H_
#define SKEIN_OPS_ADMIN_REPLICA_LOGIN_H_

#include <string>

#include "ops/admin/node_set.h"

namespace skein::admin {

// Why the node would refuse its own masteruser and masterauth, which are normally the same throughout a shard. Empty if
// it would accept them, or if its shard has no replicas. The directives in `assumed` count as already set.
absl::StatusOr<std::string> FindReplicaLockout(Connection& connection, const Settings& assumed);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_REPLICA_LOGIN_H_
