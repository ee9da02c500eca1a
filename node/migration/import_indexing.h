// Keeps an import from outrunning the target's search indexes. It runs on the job's thread.
#ifndef SKEIN_NODE_MIGRATION_IMPORT_INDEXING_H_
#define SKEIN_NODE_MIGRATION_IMPORT_INDEXING_H_

#include <cstdint>

#include "absl/status/status.h"
#include "node/migration/worker.h"

namespace skein::node {

class ImportIndexing {
 public:
  // `worker` must outlive this.
  explicit ImportIndexing(MigrationWorker* worker) : worker_(*worker) {}

  // Both methods fail unless all index backfills finish in time. Call Begin before any key arrives.
  absl::Status Begin();
  absl::Status PrepareCutover();
  // Call between frames. Waits while the import has added too much to the indexing backlog of changes and vectors.
  absl::Status Pace();
  // The bytes by which the indexes have grown since Begin. A loop may call it while the job waits for that loop.
  uint64_t growth() const;

 private:
  absl::Status AwaitBackfills();
  absl::Status AwaitBacklog(uint64_t most_added);
  uint64_t Backlog() const;

  MigrationWorker& worker_;
  uint64_t initial_bytes_ = 0;
  uint64_t other_backlog_ = 0;  // the part of the backlog for which the import does not wait
  int64_t next_pace_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_IMPORT_INDEXING_H_
