// Combines the parts that a flush has in the logs of several shards. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_

#include <span>
#include <vector>

#include "ops/admin/archive/chain.h"

namespace skein::admin {

// One entry for each command, oldest first. Every restorable time before an entry precedes all its parts.
std::vector<Flush> FlushesOf(std::span<const Chain> chains);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_
