#include "node/migration/memory_guard.h"

#include <algorithm>
#include <atomic>
#include <string>

#include "fmt/format.h"
#include "node/migration/job_board.h"
#include "node/migration/messages.h"
#include "node/migration/step.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

std::string NoRoomText(const GroupMemory& own, const ReplicaLimits& replicas, uint64_t bytes) {
  if (own.allows_eviction) {
    return fmt::format(
        "the target {}: {} more would exceed its maxmemory, and its policy is noeviction. Raise maxmemory", kNoRoom,
        MemoryText(bytes));
  }
  const std::string limit = own.limit() == own.maxmemory
                                ? "its maxmemory"
                                : "the maxmemory of its replica " + AddressText(*replicas.smallest);
  return fmt::format("the target {}: it uses {} and needs {} more, but may use only {}% of {} ({}). {}", kNoRoom,
                     MemoryText(own.used), MemoryText(bytes), GroupMemory::kUsablePercent, limit,
                     MemoryText(own.limit()), kNoRoomAdvice);
}

}  // namespace

GroupMemory MemoryGuard::Own(const Config& config) const {
  GroupMemory own{.used = node_->shards().other_bytes(),
                  .maxmemory = config.maxmemory,
                  .evicts = config.eviction_rule().first != storage::EvictionRule::First::kNone,
                  .allows_eviction = config.cluster_slot_migration_allow_eviction};
  for (ShardHost* host : node_->shards().hosts()) {
    const ShardHost::MemoryUse& use = host->memory();
    own.used += use.used.load(std::memory_order_acquire) + use.backlog_growth.load(std::memory_order_relaxed);
    own.has_evicted = own.has_evicted || use.has_evicted.load(std::memory_order_relaxed);
  }
  return own;
}

absl::Status MemoryGuard::Check(const bus::Topology& topology, const Config& config, const Import& import) {
  GroupMemory own = Own(config);
  const ReplicaLimits replicas = members_.OfReplicas(topology, 0);
  own.replica_maxmemory = replicas.maxmemory;
  bool current = own.limit() == own.maxmemory || replicas.current;
  // Also while there is room, so that the source's report has arrived when it is needed.
  const bus::TopologyNode* const source = own.IsFullCache() ? FindMember(topology, import.source_id) : nullptr;
  if (source != nullptr && source->stage != bus::GroupStage::kDraining) {
    const MemoryReport report = members_.OfGroup(topology, static_cast<bus::NodeIndex>(source - topology.nodes.data()));
    const uint32_t left = source->slot_count - std::min(source->slot_count, import.slots);
    if (report.memory.has_value() &&
        SpreadsEviction(*report.memory, left, own, topology.me().slot_count + import.slots))
      return absl::OkStatus();
    current = current && report.current;
  }
  if (own.Room() != 0 && import.bytes <= own.Room()) return absl::OkStatus();
  const std::string text = NoRoomText(own, replicas, import.bytes);
  return current ? absl::ResourceExhaustedError(text) : absl::UnavailableError(text);
}

absl::StatusOr<uint64_t> MeasureSlots(MigrationWorker& worker, const storage::SlotSet& slots) {
  const uint64_t index_bytes = worker.node().shards().indexes().counted_bytes();
  double bytes = 0;
  uint64_t indexable = 0, moving_indexable = 0;  // bytes of database 0
  const MigrationWorker::ShardStep measure = [&](const MigrationParts&, ShardHost& host) {
    storage::Shard& shard = *host.shard();
    uint64_t entries = 0;
    for (const uint32_t db : shard.database_ids()) {
      if (shard.KeyCount(db) == 0) continue;
      for (uint32_t slot = host.index; slot < bus::kSlots; slot += worker.shards()) {
        const bool indexed = db == 0 && index_bytes != 0;
        if (!slots[slot] && !indexed) continue;
        const uint64_t in_slot = shard.keyspace().db(db).bytes_in_slot(static_cast<uint16_t>(slot));
        if (slots[slot]) entries += in_slot;
        if (indexed) indexable += in_slot;
        if (indexed && slots[slot]) moving_indexable += in_slot;
      }
    }
    if (entries != 0) bytes += static_cast<double>(shard.memory().live) * entries / shard.entry_bytes();
    return absl::OkStatus();
  };
  for (uint32_t shard = 0; shard < worker.shards(); ++shard) SKEIN_STEP(worker.OnShard(shard, measure));
  if (indexable != 0) bytes += static_cast<double>(index_bytes) * moving_indexable / indexable;
  return static_cast<uint64_t>(bytes);
}

}  // namespace skein::node
