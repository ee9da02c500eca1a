// The target's side of an atomic migration, on the job's thread.
#ifndef SKEIN_NODE_MIGRATION_IMPORTER_H_
#define SKEIN_NODE_MIGRATION_IMPORTER_H_

#include <cstdint>
#include <string_view>

#include "node/migration/import_indexing.h"
#include "node/migration/memory_guard.h"
#include "node/migration/slot_flow.h"
#include "node/migration/worker.h"
#include "storage/shard/slot_import.h"

namespace skein::node {

class Importer {
 public:
  // The arguments must outlive this. Run connects the flow if it is not open.
  Importer(MigrationWorker* worker, SlotFlow* flow, MemoryGuard* guard);

  // Call once. On success, this node owns the slots.
  absl::Status Run();

 private:
  absl::Status Begin();
  // Processes the source's frames until the last has been acknowledged.
  absl::Status Follow();
  // Refuses the job unless the keys that the source has announced fit beside those of the other imports.
  absl::Status Admit(std::string_view size);
  // On a loop. Checks that the keys received so far, plus `bytes`, fit in memory.
  absl::Status CheckRoom(const MigrationParts& parts, uint64_t bytes);
  // Performs the same check from the job's thread.
  absl::Status CheckRoom(uint64_t bytes);
  // The memory that the announced keys and their index entries will still take.
  uint64_t Outstanding() const;
  absl::Status AwaitReplicaLimits();
  absl::Status ApplyHints(std::string_view hints);
  absl::Status Apply(std::string_view body, bool urgent);
  absl::Status Prepare(std::string_view functions);
  // Waits until the received data is safely stored on this node and its replicas.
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
  ImportIndexing indexing_{&worker_};
  uint64_t flushes_ = 0;   // flush count of all storage shards before the first key
  uint64_t expected_ = 0;  // the announced bytes of memory, less those of the keys that have arrived
  bool has_keys_ = false;  // keys were announced or sent; empty slots need no memory
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_IMPORTER_H_
