// What becomes of the standby positions of a primary that accepts writes. ops/admin/standby/README.md has the rules.
// Thread: the home loop of the storage shard, with its lock.
#ifndef SKEIN_NODE_SERVER_STANDBY_SEAL_H_
#define SKEIN_NODE_SERVER_STANDBY_SEAL_H_

#include <cstdint>

#include "node/catalog/catalog_service.h"
#include "node/shards/shard_host.h"

namespace skein::node {

// Replaces the positions with a seal if the cluster has been made writable. The seal must precede the first write of a
// client, so call this whenever the gate has changed.
void SealStandbyPositions(ShardHost& host, CatalogService& catalog, int64_t now_ms);
// Drops the positions and the seal if the cluster has no role, as after the loss of its shared state.
void DropStandbyPositionsWithoutRole(ShardHost& host, CatalogService& catalog, int64_t now_ms);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_STANDBY_SEAL_H_
