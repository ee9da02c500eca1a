#include "node/server/foreign_keys.h"

namespace skein::node {
namespace {

void AddForeignKeys(const storage::Database& db, const Routing& routing, bus::SlotRange range, ForeignKeys* sum) {
  for (uint16_t slot = db.NextSlotWithKeys(range.first); slot <= range.last; slot = db.NextSlotWithKeys(slot + 1)) {
    if (routing.IsStray(slot)) sum->Add({db.size_in_slot(slot), slot, slot});
  }
}

}  // namespace

ForeignKeys CountForeignKeys(HomeShards& home) {
  ForeignKeys sum;
  home.Inspect([&](const ShardHost& host) {
    const bus::Topology* const topology = home.topology();
    if (topology == nullptr || host.loading()) return;
    const storage::Keyspace& keyspace = host.shard()->keyspace();
    for (const bus::TopologyNode& owner : topology->nodes) {
      if (owner.shard_id() == topology->me().shard_id()) continue;
      for (const uint32_t db : keyspace.used_databases()) {
        for (const bus::SlotRange range : owner.slots) AddForeignKeys(keyspace.db(db), home.routing(), range, &sum);
      }
    }
  });
  return sum;
}

}  // namespace skein::node
