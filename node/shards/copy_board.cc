#include "node/shards/copy_board.h"

#include <algorithm>
#include <utility>

namespace skein::node {

std::shared_ptr<CopyProgress> CopyBoard::Find(uint64_t term, uint64_t copy, uint32_t shards,
                                              const std::string& node_id) {
  const storage::MutexLock lock(&mutex_);
  std::erase_if(entries_, [](const Entry& entry) { return entry.progress.expired(); });
  for (Entry& entry : entries_) {
    std::shared_ptr<CopyProgress> progress = entry.progress.lock();
    if (progress == nullptr || progress->term != term || progress->copy != copy) continue;
    if (!node_id.empty()) entry.node_id = node_id;
    return progress;
  }
  auto progress = std::make_shared<CopyProgress>(term, copy, shards);
  entries_.push_back({progress, node_id});
  return progress;
}

void CopyBoard::OnProbeAnswer(uint64_t term, uint64_t copy, uint64_t probe, bool promise) {
  const storage::MutexLock lock(&mutex_);
  for (const Entry& entry : entries_) {
    const std::shared_ptr<CopyProgress> progress = entry.progress.lock();
    if (progress != nullptr && progress->term == term && progress->copy == copy)
      progress->OnProbeAnswer(probe, promise);
  }
}

void CopyBoard::SaveHistory(uint64_t term, uint32_t shard, std::vector<storage::Reign> history) {
  const storage::MutexLock lock(&mutex_);
  histories_[shard] = {term, std::move(history)};
}

std::vector<storage::Reign> CopyBoard::SavedHistory(uint64_t term, uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  const auto found = histories_.find(shard);
  return found != histories_.end() && found->second.term == term ? found->second.reigns : std::vector<storage::Reign>();
}

std::vector<bus::ReplicaReport> CopyBoard::Report(int64_t now_ms) const {
  std::vector<bus::ReplicaReport> reports;
  const storage::MutexLock lock(&mutex_);
  for (const Entry& entry : entries_) {
    const std::shared_ptr<const CopyProgress> progress = entry.progress.lock();
    if (progress == nullptr || entry.node_id.empty()) continue;
    bus::ReplicaReport& report = reports.emplace_back();
    report.node_id = entry.node_id;
    report.copy = progress->copy;
    report.term = progress->term;
    report.probe = progress->probe.load();
    report.left = progress->left.load();
    report.connected = !report.left;
    report.unheard_ms = now_ms;
    for (const CopyProgress::Shard& shard : progress->shards) {
      report.durable.push_back(shard.durable.load());
      report.connected = report.connected && shard.connected.load();
      report.unheard_ms = std::clamp<int64_t>(now_ms - shard.heard_ms.load(), 0, report.unheard_ms);
      const int64_t since = shard.owes_since_ms.load();
      if (since >= 0) report.silent_ms = std::max(report.silent_ms, now_ms - since);
    }
  }
  return reports;
}

}  // namespace skein::node
