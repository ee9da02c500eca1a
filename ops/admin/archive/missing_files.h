// Notices files that have been deleted from a chain, for example by a lifecycle rule, without reading any data.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_MISSING_FILES_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_MISSING_FILES_H_

#include "ops/admin/archive/chain.h"

namespace skein::admin {

// If a file is missing, prints a warning, marks the chain as damaged, and ends it at the last manifest before that
// file. If there is no such manifest, the chain covers no slot, but retention can still delete it.
absl::Status TruncateAtMissingFile(Store& archive, Chain* chain, Output& output);
// Checks only the first segment, which a lifecycle rule would delete first.
absl::StatusOr<bool> HasWholeSnapshot(Store& archive, const Chain& chain);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_MISSING_FILES_H_
