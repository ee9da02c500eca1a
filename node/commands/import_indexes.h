// Applies the commands on search indexes that Redis writes to its AOF and its replication stream.
#ifndef SKEIN_NODE_COMMANDS_IMPORT_INDEXES_H_
#define SKEIN_NODE_COMMANDS_IMPORT_INDEXES_H_

#include "absl/status/status.h"
#include "node/api/call.h"

namespace skein::node {

bool IsImportedIndexCommand(Args argv);

// Changes the definitions in `shard`, which is storage::kLibraryShard. An index that Skein cannot define is named in
// the log and left out, and later commands on it do nothing.
absl::Status RunImportedIndexCommand(storage::Shard& shard, uint32_t db, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_IMPORT_INDEXES_H_
