// The target's side of an atomic migration, on the job's thread.
#ifndef SKEIN_NODE_MIGRATION_IMPORTER_H_
#define SKEIN_NODE_MIGRATION_IMPORTER_H_

#include <cstdint>
#include <string_view>

#include "node/migration/memory_guard.h"
#include "node/migration/slot_flow.h"
#include "node/migration/worker.h"
#include "storage/shard/slot_import.h"

namespace skein::node {

class Importer {
 public:
  // All outlive this. The flow is dialled unless it is open.
  Importer(MigrationWorker* worker, SlotFlow* flow, MemoryGuard* guard);

  // Once. OK: the slots are this node's.
  absl::Status Run();

 private:
  absl::Status Begin();
  // Until the last frame has been acknowledged.
  absl::Status Follow();
  // Refuses the job unless the keys that the source has announced fit beside those of the other imports.
  absl::Status Admit(std::string_view size);
  // On a loop. Whether there is room for what has arrived, and for `bytes` more.
  absl::Status CheckRoom(const MigrationParts& parts, uint64_t bytes);
  // The same from the job's thread.
  absl::Status CheckRoom(uint64_t bytes);
  absl::Status AwaitReplicaLimits();
  absl::Status ApplyHints(std::string_view hints);
  absl::Status Apply(std::string_view body, bool urgent);
  absl::Status Prepare(std::string_view functions);
  // Until all that has arrived is safe in this group.
  absl::Status Secure(int64_t timeout_ms);
  int64_t ReplicaTimeoutMs() const;
  absl::Status Expect();
  absl::Status CountFlushes(uint64_t* flushes);

  MigrationWorker& worker_;
  SlotFlow& flow_;
  MemoryGuard& guard_;
  const MigrationJob job_;
  const storage::SlotSet slots_;
  const uint32_t slot_count_;
  storage::SlotImport effects_;
  uint64_t flushes_ = 0;   // of all shards, before the first key
  uint64_t expected_ = 0;  // bytes of memory that the announced keys will still take
  bool has_keys_ = false;  // some have been announced or sent; empty slots need no room
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_IMPORTER_H_
