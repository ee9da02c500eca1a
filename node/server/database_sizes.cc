#include "node/server/database_sizes.h"

#include <cstdint>

#include "storage/base/database_id.h"

namespace skein::node {
namespace {

// This includes a share of the hash tables, like the estimate that precedes a migration.
uint64_t WholeDatabaseBytes(storage::Shard& shard, uint32_t id) {
  if (!storage::IsDatabaseId(id, shard.databases()) || shard.KeyCount(id) == 0) return 0;
  const uint64_t entries = shard.keyspace().db(id).bytes_in_slot(storage::WholeSlot(id));
  if (entries == 0) return 0;
  return static_cast<uint64_t>(static_cast<double>(shard.memory().live) * entries / shard.entry_bytes());
}

}  // namespace

proto::NodeStatus::Databases MeasureDatabases(HomeShards& home) {
  proto::NodeStatus::Databases measured;
  home.Inspect([&](const ShardHost& host) {
    const bus::Topology* const topology = home.topology();
    if (topology == nullptr || topology->unsharded || host.loading()) return;
    storage::Shard& shard = *host.shard();
    for (const bus::DatabasePlacement& placement : topology->databases.all()) {
      const uint16_t slot = storage::WholeSlot(placement.database);
      if (!placement.whole || !shard.keyspace().OwnsSlot(slot)) continue;
      const bus::NodeIndex owner = topology->owner[slot];
      const bool owned = owner != bus::kNobody && topology->nodes[owner].shard_id() == topology->me().shard_id();
      const uint64_t bytes = WholeDatabaseBytes(shard, storage::WholeId(placement.database));
      if (!owned && bytes == 0) continue;
      proto::NodeStatus::Databases::Whole* const whole = measured.add_whole();
      whole->set_number(placement.database);
      whole->set_bytes(bytes);
      whole->set_owned(owned);
    }
    for (const uint32_t id : shard.keyspace().used_databases()) {
      const bus::DatabasePlacement placement = topology->databases.Of(storage::DatabaseNumber(id));
      if (!placement.changing() && placement.whole != storage::IsWhole(id) && shard.KeyCount(id) != 0)
        measured.add_unreachable(placement.database);
    }
  });
  return measured;
}

}  // namespace skein::node
