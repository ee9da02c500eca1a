// One loop's view of the commit point under `write-commit replica`. The loop's thread.
#ifndef SKEIN_NODE_SHARDS_REPLICA_COMMIT_H_
#define SKEIN_NODE_SHARDS_REPLICA_COMMIT_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/base/types.h"

namespace skein::node {

class AckBoard;

// For how long replies wait for a replica that is silent, disconnected or making no progress.
int64_t ReplicaPatienceMs(int64_t node_timeout_ms);

class ReplicaCommit {
 public:
  struct Rules {
    int64_t now_ms;         // CLOCK_MONOTONIC
    int64_t patience_ms;    // ReplicaPatienceMs
    uint32_t min_replicas;  // min-replicas-to-write
    bool has_lease;         // no other node can have replaced this primary
  };

  // The node has a new data set.
  void Reset(uint32_t shards) { shards_.assign(shards, {}); }
  // The node has become a primary, so its log up to `end` is the shard's data.
  void Begin(uint32_t shard, storage::Lsn end) { shards_[shard] = {.confirmed = end}; }

  // The LSN, at most `local`, up to which there is no replica left to wait for. It never decreases.
  storage::Lsn Confirmed(const AckBoard& board, const Rules& rules, uint32_t shard, storage::Lsn local);
  // The LSN up to which `min_replicas` replicas have received the log, even if they have disconnected since.
  storage::Lsn Received(const AckBoard& board, uint32_t min_replicas, uint32_t shard);
  // Call on every tick. Whether the lease has been missing for so long that waiting replies should fail.
  bool LeaseOverdue(const Rules& rules);

 private:
  struct PerShard {
    storage::Lsn confirmed = 0;
    storage::Lsn received = 0;
    uint32_t received_by = 0;  // the number of replicas that `received` refers to
  };
  std::vector<PerShard> shards_;
  std::optional<int64_t> no_lease_since_ms_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_REPLICA_COMMIT_H_
