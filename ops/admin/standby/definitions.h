// Copies what belongs to a cluster as a whole: its functions, its search indexes, and which databases are whole.
#ifndef SKEIN_OPS_ADMIN_STANDBY_DEFINITIONS_H_
#define SKEIN_OPS_ADMIN_STANDBY_DEFINITIONS_H_

#include "ops/admin/standby/site.h"

namespace skein::admin {

// Compares the two clusters, and changes the standby where it differs. Returns false if nothing has differed.
// Unavailable while the standby still has keys in a database that must change.
absl::StatusOr<bool> CopyDefinitions(Site& source, Site& standby);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_DEFINITIONS_H_
