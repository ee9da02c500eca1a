// Copies function libraries to the target before slots move, because the slots' clients may call them.
#ifndef SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_
#define SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/migration/worker.h"

namespace skein::node {

// This node's libraries, in the format of FUNCTION DUMP.
std::string FunctionsPayload(MigrationWorker& worker);
// Loads the libraries that this node lacks, all or none. Fails if one conflicts with an existing library.
absl::Status TakeFunctions(MigrationWorker& worker, std::string_view payload);
// With cluster-shared-state, replaces this primary's libraries with those of the catalog. In that mode, TakeFunctions
// does the same, and also copies the catalog's search indexes.
absl::Status TakeSharedFunctions(MigrationWorker& worker);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_FUNCTION_COPY_H_
