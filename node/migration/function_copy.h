// Function libraries go ahead of the slots whose clients call them.
#ifndef SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_
#define SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/migration/worker.h"

namespace skein::node {

// Those of this node, as FUNCTION DUMP gives them.
std::string FunctionsPayload(MigrationWorker& worker);
// Adds those that this node lacks, all or none. An error if one of them conflicts with one that it has.
absl::Status TakeFunctions(MigrationWorker& worker, std::string_view payload);
// With cluster-shared-state: makes this primary's libraries those of the catalog. TakeFunctions then does the same.
absl::Status TakeSharedFunctions(MigrationWorker& worker);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_
