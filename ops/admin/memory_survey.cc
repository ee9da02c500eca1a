#include "ops/admin/memory_survey.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "fmt/format.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/whole_databases.h"
#include "storage/base/database_id.h"

namespace skein::admin {
namespace {

uint64_t InfoBytes(const Reply& info, std::string_view field) {
  return static_cast<uint64_t>(std::max<int64_t>(0, InfoNumber(info.text, field)));
}

// A volatile policy frees next to nothing if hardly any key has a TTL.
bool CanEvict(const Reply& info) {
  const std::string policy = InfoField(info.text, "maxmemory_policy");
  if (!policy.starts_with("volatile-")) return policy != "noeviction";
  const auto sum = [&info](std::string_view label) {
    uint64_t total = 0;
    for (size_t at = info.text.find("# Keyspace"); (at = info.text.find(label, at)) != std::string::npos;) {
      at += label.size();
      total += std::strtoull(info.text.c_str() + at, nullptr, 10);
    }
    return total;
  };
  return sum(",expires=") >= sum(":keys=") / 10;
}

}  // namespace

absl::StatusOr<node::GroupMemory> ReadGroupMemory(Cluster& cluster, const Node& primary) {
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(primary.address, {"INFO"}));
  ASSIGN_OR_RETURN(const Reply state, cluster.Call(primary.address, {"CLUSTER", "INFO"}));
  // Other servers lack the first fields.
  const bool counts = !InfoField(info.text, "mem_counted_for_evict").empty();
  node::GroupMemory memory{.used = std::max(InfoBytes(state, "cluster_slot_migration_used_memory"),
                                            InfoBytes(info, counts ? "mem_counted_for_evict" : "used_memory")),
                           .maxmemory = InfoBytes(info, "maxmemory"),
                           .evicts = CanEvict(info),
                           .has_evicted = InfoNumber(info.text, "evicted_keys") != 0,
                           .allows_eviction = InfoField(state.text, "cluster_slot_migration_allow_eviction") == "yes"};
  for (const Node* replica : cluster.map().ReplicasOf(primary.id)) {
    if (replica->failed) continue;
    const absl::StatusOr<Reply> its = cluster.Call(replica->address, {"INFO", "memory"});
    if (!its.ok()) continue;
    memory.replica_maxmemory = node::GroupMemory::LowerLimit(memory.replica_maxmemory, InfoBytes(*its, "maxmemory"));
  }
  return memory;
}

absl::Status ReadSlotStatistic(Cluster& cluster, const Node& primary, std::string_view metric, Weights* weights) {
  const absl::StatusOr<Reply> rows =
      cluster.Call(primary.address, {"CLUSTER", "SLOT-STATS", "ORDERBY", metric, "LIMIT", std::to_string(kSlots)});
  if (absl::IsAborted(rows.status())) {
    return absl::AbortedError(
        fmt::format("cannot read per-slot {} from {}{}", metric, Message(rows.status()),
                    metric == "cpu-usec" ? " Set cluster-slot-stats-enabled yes on every primary." : ""));
  }
  RETURN_IF_ERROR(rows.status());
  for (const Reply& row : rows->elements) {
    const int64_t slot = row.At(0).integer;
    if (slot >= 0 && slot < kSlots) (*weights)[slot] = std::max<int64_t>(0, row.At(1).Field(metric).integer);
  }
  return absl::OkStatus();
}

absl::Status ReadSlotBytes(Cluster& cluster, const Node& primary, Weights* bytes) {
  absl::Status status = ReadSlotStatistic(cluster, primary, "memory-bytes", bytes);
  // For a server without that metric, all keys count as equally large.
  if (absl::IsAborted(status)) status = ReadSlotStatistic(cluster, primary, "key-count", bytes);
  RETURN_IF_ERROR(status);
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(primary.address, {"INFO", "memory"}));
  double sum = 0;
  for (int slot = 0; slot < kSlots; ++slot) sum += primary.slots[slot] ? (*bytes)[slot] : 0;
  const uint64_t total = InfoBytes(info, "used_memory_dataset") + InfoBytes(info, "mem_search_indexes");
  const double scale = sum == 0 ? 1 : std::max(1.0, static_cast<double>(total) / sum);
  for (int slot = 0; slot < kSlots; ++slot) (*bytes)[slot] *= primary.slots[slot] ? scale : 1;
  return absl::OkStatus();
}

absl::StatusOr<Slots> ReadWholeSlots(Cluster& cluster) {
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(cluster.entry(), {"INFO", "cluster"}));
  Slots slots;
  for (const uint32_t number : WholeDatabasesIn(info.text)) slots.set(storage::WholeSlot(number));
  return slots;
}

std::string BytesText(double bytes) { return ShortSizeText(static_cast<uint64_t>(std::max(0.0, bytes))); }

std::string NoRoomText(const Cluster& cluster, double bytes, double room, bool eviction_allowed) {
  const std::string advice = eviction_allowed
                                 ? "choose a maxmemory-policy that can evict these keys, such as allkeys-lru"
                                 : fmt::format(
                                       "accept eviction and OOM errors with:\n  skein-admin config {} set "
                                       "cluster-slot-migration-allow-eviction yes",
                                       cluster.entry().Text());
  return fmt::format(
      "the keys to be moved take {}, and the other primaries have room for {}{}. Raise their maxmemory, or {}",
      BytesText(bytes), BytesText(room), bytes <= room ? ", but not for the largest slots" : "", advice);
}

}  // namespace skein::admin
