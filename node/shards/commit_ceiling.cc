#include "node/shards/commit_ceiling.h"

#include <algorithm>

#include "node/shards/copy_board.h"

namespace skein::node {
namespace {

// A leader awaits every other member of its in-sync set, so equal numbers mean that no awaited copy is still joining.
bool AwaitsOnlyMembers(const bus::Topology& topology) {
  return std::ranges::any_of(topology.quorum.groups, [&](const bus::ShardConfiguration& group) {
    const bool led_by_this_node = group.primary == 0 && group.shard_id == topology.me().shard_id();
    return led_by_this_node && group.members.size() == topology.quorum.awaited.size() + 1;
  });
}

}  // namespace

void CommitCeiling::OnTopology(const bus::Topology& topology,
                               const std::vector<std::shared_ptr<CopyProgress>>& awaited) {
  const bus::QuorumStatus& status = topology.quorum;
  const storage::MutexLock lock(&mutex_);
  ReadConfirmations();
  if (topology.version < version_) return;  // another loop has reported it
  version_ = topology.version;
  if (!status.governed) {
    term_ = 0;
    in_sync_.clear();
    // If the mode is switched on later, the first term continues a reign that has not waited for any copy.
    if (topology.me().primary) epoch_ = topology.me().config_epoch;
  } else if (status.leading && status.term != term_ && topology.me().config_epoch != epoch_) {
    term_ = status.term;
    epoch_ = topology.me().config_epoch;
    Track(awaited);
  } else if (status.leading && status.term == term_ && AwaitsOnlyMembers(topology)) {
    Track(awaited);
  } else if (status.leading) {
    std::erase_if(in_sync_, [&](const Copy& copy) { return std::ranges::count(awaited, copy.progress.lock()) == 0; });
  }
}

storage::Lsn CommitCeiling::Of(uint64_t epoch, uint32_t shard) {
  storage::Lsn ceiling = UINT64_MAX;
  const storage::MutexLock lock(&mutex_);
  if (epoch != epoch_) return ceiling;
  ReadConfirmations();
  for (const Copy& copy : in_sync_) {
    if (shard < copy.durable.size()) ceiling = std::min(ceiling, copy.durable[shard]);
  }
  return ceiling;
}

void CommitCeiling::Track(const std::vector<std::shared_ptr<CopyProgress>>& copies) {
  in_sync_.clear();
  for (const auto& progress : copies) in_sync_.push_back({progress});
}

void CommitCeiling::ReadConfirmations() {
  for (Copy& copy : in_sync_) {
    const std::shared_ptr<CopyProgress> progress = copy.progress.lock();
    if (progress == nullptr) continue;
    copy.durable.clear();
    for (const CopyProgress::Shard& shard : progress->shards) copy.durable.push_back(shard.durable.load());
  }
}

}  // namespace skein::node
