// Decides whether this node has enough memory for the keys of a migration (node/util/group_memory.h).
#ifndef SKEIN_NODE_MIGRATION_MEMORY_GUARD_H_
#define SKEIN_NODE_MIGRATION_MEMORY_GUARD_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/api/topology.h"
#include "node/config/config.h"
#include "node/migration/member_memory.h"
#include "node/migration/worker.h"
#include "node/replication/host.h"
#include "node/util/group_memory.h"
#include "storage/shard/pinned_slots.h"

namespace skein::node {

class MemoryGuard {
 public:
  struct Import {
    std::string_view source_id;
    uint32_t slots;
    uint64_t bytes;  // the bytes that have yet to arrive
  };

  // `node` outlives this.
  explicit MemoryGuard(ReplicationHost* node) : node_(node), members_(node) {}

  // Any thread.
  MemberMemory& members() { return members_; }

  // ---- On any loop
  // This node's memory, from the stats that its storage shards publish. Ignores the limits of replicas.
  GroupMemory Own(const Config& config) const;
  // Returns ResourceExhausted if the keys do not fit. Returns Unavailable instead, with the same message, if a pending
  // memory report may change the result.
  absl::Status Check(const bus::Topology& topology, const Config& config, const Import& import);

 private:
  ReplicationHost* const node_;
  MemberMemory members_;
};

// The memory that this node's keys in these slots take, with their part of the tables and of the search indexes.
absl::StatusOr<uint64_t> MeasureSlots(MigrationWorker& worker, const storage::SlotSet& slots);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MEMORY_GUARD_H_
