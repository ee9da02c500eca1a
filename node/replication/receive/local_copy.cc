#include "node/replication/receive/local_copy.h"

#include <algorithm>
#include <optional>
#include <string>

#include "node/util/clock.h"
#include "storage/log/record_log.h"

namespace skein::node {

LocalCopy::LocalCopy(ReplicationHost* node, const RoleStatus* role, FlowEvents* events)
    : node_(node), role_(role), origins_(&node->shards().lacks_copy()), full_sync_(node, this, role, events) {
  Reset();
  flow_status(0)->whole.store(true);  // the placeholder that serves while the data is being loaded
}

void LocalCopy::Reset() {
  const storage::MutexLock lock(&mutex_);
  origins_.Reset(node_->shard_count());
  flows_.clear();
  for (uint32_t i = 0; i < node_->shard_count(); ++i) {
    FlowStatus& flow = *flows_.emplace_back(std::make_unique<FlowStatus>());
    flow.whole.store(!node_->data().shard(i).loading());
    flow.down_since_ms.store(ReadMonoMs());
  }
}

std::vector<role::LocalLog> LocalCopy::Logs() const {
  std::vector<role::LocalLog> logs;
  for (const ShardHost* host : node_->shards().hosts()) {
    const FlowStatus& flow = *flow_status(host->index);
    const auto* const log = dynamic_cast<const storage::RecordLog*>(host->current_log());
    const storage::Lsn end = host->end();
    logs.push_back({.confirmed = flow.heard_ms.load() >= 0,
                    .connected = flow.state.load() >= FlowState::kSync,
                    .progress = end + flow.synced_bytes.load()});
    if (log != nullptr) logs.back().version = VersionOf(log->HistoryUpTo(end), end);
  }
  return logs;
}

absl::Status LocalCopy::CheckComplete() const {
  const FullSyncPhase phase = full_sync_.phase();
  TakeoverFacts facts{.whole = !role_->get()->reshaping, .installing = phase == FullSyncPhase::kLoading};
  const storage::MutexLock lock(&mutex_);
  for (uint32_t i = 0; i < flows_.size(); ++i) {
    facts.whole = facts.whole && flows_[i]->whole.load();
    facts.awaits_its_data = facts.awaits_its_data || (phase != FullSyncPhase::kNone && origins_.foreign(i));
  }
  const DiscardVerdict verdict = JudgeTakeover(facts);
  return verdict.allowed() ? absl::OkStatus() : absl::FailedPreconditionError(std::string(verdict.refusal));
}

int64_t LocalCopy::data_age_ms() const {
  if (!role_->get()->following()) return 0;
  int64_t oldest = 0;
  const int64_t now = ReadMonoMs();
  const storage::MutexLock lock(&mutex_);
  for (uint32_t i = 0; i < flows_.size(); ++i) {
    const int64_t heard = flows_[i]->heard_ms.load(std::memory_order_relaxed);
    const std::optional<int64_t> current = heard >= 0 ? heard : origins_.ElectableAsOf(i);
    if (!flows_[i]->whole.load() || !current.has_value()) return -1;
    oldest = std::max(oldest, now - *current);
  }
  return oldest;
}

bool LocalCopy::loading() const {
  const std::shared_ptr<const role::Role> role = role_->get();
  if (!role->following()) return false;
  if (role->reshaping) return true;
  const storage::MutexLock lock(&mutex_);
  for (uint32_t i = 0; i < flows_.size(); ++i) {
    if (!flows_[i]->whole.load()) return true;
    if (flows_[i]->heard_ms.load() >= 0) continue;
    if (origins_.foreign(i) || (role->demoted && !origins_.ElectableAsOf(i))) return true;
  }
  return false;
}

LoadingFigures LocalCopy::LoadingStats() const {
  LoadingFigures stats;
  stats.loading = role_->get()->reshaping;
  const bool aside = full_sync_.loads_aside();
  const storage::MutexLock lock(&mutex_);
  for (uint32_t i = 0; i < flows_.size(); ++i) {
    const FlowStatus& s = *flows_[i];
    const int64_t since = s.sync_since_ms.load();
    stats.loading = stats.loading || !s.whole.load();
    stats.loaded_bytes += s.synced_bytes.load();
    if (since != 0 && (stats.since_ms == 0 || since < stats.since_ms)) stats.since_ms = since;
  }
  stats.async_loading = !stats.loading && aside;
  return stats;
}

bool LocalCopy::linked() const {
  const storage::MutexLock lock(&mutex_);
  return role_->get()->following() &&
         std::ranges::all_of(flows_, [](const auto& flow) { return flow->state.load() == FlowState::kConnected; });
}

bool LocalCopy::was_linked() const {
  const storage::MutexLock lock(&mutex_);
  return role_->get()->following() &&
         std::ranges::all_of(flows_, [](const auto& flow) { return flow->heard_ms.load() >= 0; });
}

}  // namespace skein::node
