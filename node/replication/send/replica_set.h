// The replicas of this node: which of them its writes depend on, and how long the backlogs are kept for them.
#ifndef SKEIN_NODE_REPLICATION_SEND_REPLICA_SET_H_
#define SKEIN_NODE_REPLICATION_SEND_REPLICA_SET_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "node/replication/host.h"
#include "node/shards/ack_board.h"

namespace skein::node {

class ReplicaSet {
 public:
  // `node` must outlive this, and gets the positions of the replicas as shards().acks().
  explicit ReplicaSet(ReplicationHost* node) : node_(node) { Reset(); }
  // Call after the data set has been replaced, while all loops are paused.
  void Reset();
  // Any thread. The replicas that count for min-replicas-to-write.
  int64_t CountGood(const Config& config) const;

  // ---- Loop 0
  // For write-commit replica: a new primary waits for its replicas to connect. `asked_ms`: when a restarted primary
  // began to wait for those that are down.
  void Expect(std::optional<int64_t> asked_ms);
  // Stops waiting for replicas that have left, or have been away for too long.
  void Release();
  // Applies repl-backlog-ttl. `expirable`: this node is a primary, and has backlogs.
  void ExpireBacklogs(bool expirable);

 private:
  ReplicationHost* const node_;
  std::unique_ptr<AckBoard> board_;
  std::optional<int64_t> unused_since_ms_;  // of the backlogs
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_REPLICA_SET_H_
