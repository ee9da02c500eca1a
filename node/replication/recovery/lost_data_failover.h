// Makes a replica that holds the last copy of its shard's data replace its primary, or explains why it does not.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "bus/api/topology.h"

namespace skein::node {

class ReplicationHost;

class LostDataFailover {
 public:
  explicit LostDataFailover(ReplicationHost* node) : node_(node) {}

  // Loop 0, on every tick. `needed`: this replica refuses its primary's data.
  void Tick(bool needed);
  // Any thread. What happens next, or what the operator has to do; empty while no failover is needed.
  std::string status() const;

 private:
  // Empty if this replica may take over.
  std::string Obstacle() const;
  // How many other replicas of the primary have a longer log, and so go first.
  int64_t Rank(const bus::Topology& topology) const;
  // Loop 0. `obstacle` is empty if the failover proceeds.
  void Report(const std::string& obstacle);

  ReplicationHost* const node_;
  std::optional<int64_t> since_ms_;  // CLOCK_MONOTONIC; when the failover became necessary
  int64_t next_ms_ = 0;
  mutable std::mutex mutex_;
  std::string status_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_LOST_DATA_FAILOVER_H_
