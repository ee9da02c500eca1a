#include "node/shards/replica_commit.h"

#include <algorithm>

#include "node/api/refusals.h"
#include "node/shards/ack_board.h"

namespace skein::node {

int64_t ReplicaPatienceMs(int64_t node_timeout_ms) {
  // An idle replica acknowledges once per second. If it misses one or two of these, it is only busy.
  constexpr int64_t kLeastPatienceMs = 3000;
  return std::max(node_timeout_ms, kLeastPatienceMs);
}

storage::Lsn ReplicaCommit::Confirmed(const CommitInputs& in, uint32_t shard, storage::Lsn local) {
  storage::Lsn& confirmed = shards_[shard].confirmed;
  if (in.is_replica || confirmed >= local) return local;
  if (const auto received = in.acks->Replicated(shard, in.now_ms - ReplicaPatienceMs(in.node_timeout_ms))) {
    confirmed = std::max(confirmed, std::min(local, *received));
  } else if (in.has_lease) {
    confirmed = local;
  }
  // Remembered now, because the replicas may disconnect before the reply is examined.
  if (in.min_replicas != 0) Received(in, shard);
  return confirmed;
}

storage::Lsn ReplicaCommit::Received(const CommitInputs& in, uint32_t shard) {
  PerShard& known = shards_[shard];
  if (known.received_by < in.min_replicas) known.received = 0;
  known.received_by = in.min_replicas;
  known.received = std::max(known.received, in.acks->ReceivedBy(shard, in.min_replicas));
  return known.received;
}

CommitFailure ReplicaCommit::OnTick(const CommitInputs& in, HasWaited) {
  if (in.has_lease) {
    no_lease_since_ms_.reset();
    return {};
  }
  if (!no_lease_since_ms_.has_value()) no_lease_since_ms_ = in.now_ms;
  if (in.is_replica || in.now_ms - *no_lease_since_ms_ <= ReplicaPatienceMs(in.node_timeout_ms)) return {};
  return {kCutOffUnconfirmed};
}

CommitFailure ReplicaCommit::OnDemotion() const { return {kReplacedUnconfirmed}; }

}  // namespace skein::node
