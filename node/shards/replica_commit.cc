#include "node/shards/replica_commit.h"

#include <algorithm>

#include "node/shards/ack_board.h"

namespace skein::node {

int64_t ReplicaPatienceMs(int64_t node_timeout_ms) {
  // An idle replica acknowledges once per second. If it misses one or two of these, it is only busy.
  constexpr int64_t kLeastPatienceMs = 3000;
  return std::max(node_timeout_ms, kLeastPatienceMs);
}

storage::Lsn ReplicaCommit::Confirmed(const AckBoard& board, const Rules& rules, uint32_t shard, storage::Lsn local) {
  storage::Lsn& confirmed = shards_[shard].confirmed;
  if (confirmed >= local) return local;
  if (const auto received = board.Replicated(shard, rules.now_ms - rules.patience_ms)) {
    confirmed = std::max(confirmed, std::min(local, *received));
  } else if (rules.has_lease) {
    confirmed = local;
  }
  // Remembered now, because the replicas may disconnect before the reply is examined.
  if (rules.min_replicas != 0) Received(board, rules.min_replicas, shard);
  return confirmed;
}

storage::Lsn ReplicaCommit::Received(const AckBoard& board, uint32_t min_replicas, uint32_t shard) {
  PerShard& known = shards_[shard];
  if (known.received_by < min_replicas) known.received = 0;
  known.received_by = min_replicas;
  known.received = std::max(known.received, board.ReceivedBy(shard, min_replicas));
  return known.received;
}

bool ReplicaCommit::LeaseOverdue(const Rules& rules) {
  if (rules.has_lease) {
    no_lease_since_ms_.reset();
    return false;
  }
  if (!no_lease_since_ms_.has_value()) no_lease_since_ms_ = rules.now_ms;
  return rules.now_ms - *no_lease_since_ms_ > rules.patience_ms;
}

}  // namespace skein::node
