// What a node under write-commit quorum does at startup about a directory that is damaged or was restored.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_DAMAGED_COPY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_DAMAGED_COPY_H_

#include "absl/status/status.h"
#include "storage/folder/options.h"

namespace skein::node {

// Whether there is an AOF without a copy ID. That is how an operator says that the volume has been rolled back.
bool CopyIdWasDeleted(const storage::DataSetOptions& options);

// Renames the AOF directory, which could not be opened because of `damage`, so that the node starts as a new copy.
// Returns whether it has. The number of such directories is limited: a disk that keeps damaging data needs an operator.
bool SetDamagedCopyAside(const storage::DataSetOptions& options, const absl::Status& damage);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_DAMAGED_COPY_H_
