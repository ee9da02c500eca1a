// Prevents automatic migrations to a node with weaker access control.
#ifndef SKEIN_NODE_MIGRATION_TARGET_ACCESS_H_
#define SKEIN_NODE_MIGRATION_TARGET_ACCESS_H_

#include <string>

#include "absl/status/status.h"
#include "node/migration/worker.h"

namespace skein::node {

// Asks the target for its access rules. An error if they are weaker than this node's, or if it does not answer.
absl::Status CheckTargetAccess(MigrationWorker& worker, const std::string& target_id);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_TARGET_ACCESS_H_
