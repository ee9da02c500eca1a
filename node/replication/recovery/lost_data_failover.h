// Makes a replica that holds the last copy of its shard's data replace its primary, or explains why it does not.
// Outside a cluster, it only tells the operator what to do.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_

#include <cstdint>
#include <string>

#include "storage/base/mutex.h"

namespace skein::node {

class LocalCopy;
class ReplicationHost;
class RoleStatus;

class LostDataFailover {
 public:
  LostDataFailover(ReplicationHost* node, const RoleStatus* role, LocalCopy* copy)
      : node_(node), role_(role), copy_(copy) {}

  // Loop 0, on every tick. Whichever replica wins fetches what the others have beyond it.
  void Tick();
  // Any thread. What happens next, or what the operator has to do; empty while no failover is needed.
  std::string status() const;

 private:
  // Empty if this replica may take over.
  std::string Obstacle() const;
  // Loop 0. `obstacle` is empty if the failover proceeds.
  void Report(const std::string& obstacle);
  void ReportStandalone();
  void SetStatus(std::string status);

  ReplicationHost* const node_;
  const RoleStatus* const role_;
  LocalCopy* const copy_;
  int64_t next_ms_ = 0;  // CLOCK_MONOTONIC; 0 while no failover is needed
  mutable storage::Mutex mutex_;
  std::string status_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_
