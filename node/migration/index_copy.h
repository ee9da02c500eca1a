// Writes the catalog's search indexes to the log of a primary, from which its replicas and backups get them.
#ifndef SKEIN_NODE_MIGRATION_INDEX_COPY_H_
#define SKEIN_NODE_MIGRATION_INDEX_COPY_H_

#include "absl/status/status.h"
#include "node/migration/worker.h"

namespace skein::node {

// Does nothing without a catalog, or while the cluster has yet to adopt this primary's own indexes.
absl::Status TakeSharedIndexes(MigrationWorker& worker);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_INDEX_COPY_H_
