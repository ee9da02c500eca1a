#include "node/shards/quorum_commit.h"

#include <algorithm>

#include "glog/logging.h"
#include "node/api/refusals.h"

namespace skein::node {
namespace {

constexpr CommitFailure kTermEnded{kDeposed, /*retryable=*/true}, kCopySilent{kQuorumOverdue, /*retryable=*/true};

}  // namespace

CommitFailure TermFence::Preview(const bus::Topology& next) const {
  const bus::QuorumStatus& status = next.quorum;
  const bool ends = !status.leading || (status.governed && status.term != term_);
  return active_ && !deposed_ && ends ? kTermEnded : CommitFailure();
}

CommitFailure TermFence::Apply(const bus::Topology& topology, uint32_t shards) {
  const bus::QuorumStatus& status = topology.quorum;
  deposed_ = !status.leading && (deposed_ || governed_ || status.governed) ? kTermEnded : CommitFailure();
  governed_ = status.governed;
  active_ = status.governed && topology.me().primary;
  term_ = status.term;
  std::vector<std::shared_ptr<CopyProgress>> awaited;
  awaited.reserve(status.awaited.size());
  for (const uint64_t copy : status.awaited) awaited.push_back(board_->Find(term_, copy, shards, ""));
  if (awaited != awaited_) synced_.assign(shards, 0);
  board_->ceiling().OnTopology(topology, awaited);
  awaited_ = std::move(awaited);
  // Sentinel clients cannot look for a new primary while they wait here.
  const bool gives_up = status.isolated || (topology.unsharded && !status.stopped.empty());
  return active_ && !deposed_ && gives_up ? kCopySilent : CommitFailure();
}

storage::Lsn TermFence::Synced(uint32_t shard) {
  storage::Lsn synced = UINT64_MAX;
  if (awaited_.empty()) return synced;
  // Sequentially consistent, after the announcement that this loop waits (CommitQueue::NotifyAcks).
  for (const auto& copy : awaited_) synced = std::min(synced, copy->shards[shard].durable.load());
  CHECK_GE(synced, synced_[shard]) << "the commit point of storage shard " << shard << " has decreased";
  return synced_[shard] = synced;
}

uint64_t TermFence::AnsweredProbe() const {
  uint64_t answered = UINT64_MAX;
  for (const auto& copy : awaited_) answered = std::min(answered, copy->probe.load());
  return answered;
}

bool TermFence::CheckLease(uint64_t now) {
  if (awaited_.empty()) return true;
  probe_wanted_ |= board_->lease().Renew(now);
  return std::ranges::all_of(awaited_,
                             [now](const auto& copy) { return bus::ReadLease::Holds(copy->promised.load(), now); });
}

storage::Lsn QuorumCommit::Confirmed(const CommitInputs& in, uint32_t shard, storage::Lsn local) {
  const storage::Lsn synced = fence_->deposed() ? 0 : std::min(local, fence_->Synced(shard));
  return CountsReplicas(in) && in.awaits_outsiders ? fallback_->Confirmed(in, shard, synced) : synced;
}

CommitFailure QuorumCommit::OnTick(const CommitInputs& in, HasWaited waited) {
  return waited(LongestWaitMs(in.node_timeout_ms)) ? kCopySilent : CommitFailure();
}

}  // namespace skein::node
