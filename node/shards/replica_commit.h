// The policy of `write-commit replica`: every replica that is keeping up has received the record.
#ifndef SKEIN_NODE_SHARDS_REPLICA_COMMIT_H_
#define SKEIN_NODE_SHARDS_REPLICA_COMMIT_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "node/shards/commit_policy.h"

namespace skein::node {

// For how long replies wait for a replica that is silent, disconnected or making no progress.
int64_t ReplicaPatienceMs(int64_t node_timeout_ms);

class ReplicaCommit final : public CommitPolicy {
 public:
  // The node has a new data set.
  void Reset(uint32_t shards) { shards_.assign(shards, {}); }
  // Called on promotion. The log up to `end` counts as confirmed.
  void Begin(uint32_t shard, storage::Lsn end) { shards_[shard] = {.confirmed = end}; }

  storage::Lsn Confirmed(const CommitInputs& in, uint32_t shard, storage::Lsn local) override;
  bool CountsReplicas(const CommitInputs& in) const override { return in.min_replicas != 0; }
  CommitFailure OnTick(const CommitInputs& in, HasWaited waited) override;
  CommitFailure OnDemotion() const override;
  // The LSN up to which `in.min_replicas` replicas have received the log, even if they have disconnected since.
  storage::Lsn Received(const CommitInputs& in, uint32_t shard);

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
