// Finds the data that a restore of several RDB files would drop, because a later file has the same name for it.
#ifndef SKEIN_OPS_ADMIN_DATA_FILE_CONFLICTS_H_
#define SKEIN_OPS_ADMIN_DATA_FILE_CONFLICTS_H_

#include "ops/admin/data/rdb_files.h"

namespace skein::admin {

// Fails if two files have different values for a selected key, or for one of the libraries and indexes in `contents`.
// If the files share slots, this reads them again, and remembers two hashes for each key in those slots.
absl::Status CheckNoConflict(const RdbFiles& files, const RdbContents& contents);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_FILE_CONFLICTS_H_
