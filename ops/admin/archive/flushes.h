// Merges the records that one flush command leaves in the logs of several shards. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_

#include <span>
#include <vector>

#include "ops/admin/archive/chain.h"

namespace skein::admin {

// Returns one entry for each flush command, oldest first. Any restorable time before an entry's time precedes that
// flush on every shard.
std::vector<Flush> FlushesOf(std::span<const Chain> chains);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_FLUSHES_H_
