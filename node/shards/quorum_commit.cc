#include "node/shards/quorum_commit.h"

#include <algorithm>

namespace skein::node {

bool QuorumCommit::Deposes(const bus::Topology& next) const {
  const bus::QuorumStatus& status = next.quorum;
  return governs_ && !deposed_ && (!status.leading || (status.governed && status.term != term_));
}

void QuorumCommit::Apply(const bus::Topology& topology, uint32_t shards) {
  const bus::QuorumStatus& status = topology.quorum;
  deposed_ = !status.leading && (deposed_ || governed_ || status.governed);
  governed_ = status.governed;
  governs_ = status.governed && topology.me().primary;
  term_ = status.term;
  std::vector<std::shared_ptr<CopyProgress>> awaited;
  awaited.reserve(status.awaited.size());
  for (const uint64_t copy : status.awaited) awaited.push_back(board_->Find(term_, copy, shards, ""));
  awaited_ = std::move(awaited);
}

storage::Lsn QuorumCommit::Confirmed(uint32_t shard, storage::Lsn local) const {
  if (deposed_) return 0;
  // Sequentially consistent, after the announcement that this loop waits (CommitQueue::NotifyAcks).
  for (const auto& copy : awaited_) local = std::min(local, copy->shards[shard].durable.load());
  return local;
}

uint64_t QuorumCommit::AnsweredProbe() const {
  uint64_t answered = UINT64_MAX;
  for (const auto& copy : awaited_) answered = std::min(answered, copy->probe.load());
  return answered;
}

}  // namespace skein::node
