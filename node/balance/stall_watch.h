// What balancing and slot migration on this node wait for, and whether that has lasted too long. CLUSTER INFO, the
// metrics and CLUSTER DOCTOR show it.
#ifndef SKEIN_NODE_BALANCE_STALL_WATCH_H_
#define SKEIN_NODE_BALANCE_STALL_WATCH_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "bus/api/command.h"
#include "bus/api/topology.h"
#include "node/migration/slot_migrations.h"
#include "node/util/migration_needs.h"
#include "storage/base/mutex.h"

namespace skein::node {

struct MigrationWait {
  // This many consecutive failures count as a stall.
  static constexpr uint32_t kStallFailures = 3;

  static MigrationWait AfterFailures(uint32_t failures, const bus::Topology& cluster, const std::string& target_id,
                                     std::string_view error);

  MigrationNeed need = MigrationNeed::kNone;  // kNone: the wait ends by itself
  std::string text = "";                      // completes the phrase "waits for"; empty if not waiting
  std::string peer_id = "";                   // the target that has refused, if any
  bool stalled = false;
};

// What keeps a cluster from growing, as far as this node can tell without running a migration.
MigrationWait GrowthWait(const bus::Topology& cluster, const bus::ScaleCommand& scale);

class StallWatch {
 public:
  struct View {
    const bus::Topology& cluster;
    int64_t now_ms;  // monotonic
    int64_t node_timeout_ms;
    MigrationWait balancer;
    bool balancing;  // the balancer runs the jobs, and accounts for their failures
    JobSummary jobs;
  };

  // Loop 0.
  void Tick(const View& view);
  // Any thread.
  MigrationWait wait() const;

 private:
  MigrationWait ManualFailures(const View& view);

  uint64_t seen_failures_ = 0, ignored_failures_ = 0;  // values of JobSummary::failed
  int64_t last_failure_ms_ = 0;
  int64_t since_ms_ = 0;  // when the text of the wait last changed

  mutable storage::Mutex mutex_;
  MigrationWait wait_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_STALL_WATCH_H_
