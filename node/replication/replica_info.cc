// What INFO and ROLE are told of replication.
#include <algorithm>
#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/receive/redis_link.h"
#include "node/replication/replica_control.h"

namespace skein::node {

ReplicationInfo ReplicaControl::Info() const {
  ReplicationInfo info;
  const int64_t now = ReadMonoMs();
  {
    const std::lock_guard lock(mutex_);
    info.catching_up = catching_up();
    if (following() && !info.catching_up) info.upstream = upstream_ ? *upstream_ : Upstream{};
  }
  if (info.upstream) {
    info.last_copy = lost_data_failover_.status();
    info.redis = node_->redis_link().Info();
    info.stopped = status_[0].stopped.load();
    for (uint32_t i = 0; i < node_->shard_count(); ++i) {
      FlowStatus& s = status_[i];
      ReplicationInfo::Flow& flow = info.flows.emplace_back();
      flow.state = s.state.load();
      flow.received = node_->ShardEnd(i);
      flow.upstream_end = s.upstream_end.load();
      const int64_t heard = (flow.state == FlowState::kSync ? s.sync_io_ms : s.heard_ms).load();
      const int64_t down = s.down_since_ms.load();
      flow.last_io_ms = heard < 0 ? -1 : std::max<int64_t>(0, now - heard);
      flow.down_since_ms = down < 0 ? -1 : std::max<int64_t>(0, now - down);
      flow.whole = s.whole.load();
      const std::lock_guard lock(s.mutex);
      flow.error = s.error;
      if (i == 0) info.primary_id = s.primary_id;
    }
  }
  constexpr const char* kStages[] = {"none", "wait_bgsave", "send_bulk", "online"};
  // A replica is not shown as online until min-replicas-to-write takes it into account.
  const bool refusing = lacks_replicas_.load();
  const std::vector<AckBoard::View> views = board_->Look();
  const ConfigPtr config = node_->config();
  info.good_replicas = GoodReplicas(*config);
  const bool about_to_accept = info.good_replicas >= config->min_replicas_to_write;
  for (const AckBoard::View& view : views) {
    ReplicationInfo::Replica& r = info.replicas.emplace_back();
    r.id = view.id;
    r.ip = view.ip;
    r.port = view.port;
    auto least = AckBoard::Stage::kOnline;
    int64_t oldest = now;
    for (const AckBoard::View::Shard& s : view.shards) {
      least = std::min(least, s.stage);
      if (refusing && (about_to_accept || s.received == 0)) least = std::min(least, AckBoard::Stage::kSending);
      oldest = std::min(oldest, s.acked_ms);
      r.received += s.received;
      r.durable += s.durable;
      r.received_lsn.push_back(s.received);
      r.durable_lsn.push_back(s.durable);
      r.states.push_back(kStages[static_cast<size_t>(s.stage)]);
    }
    r.state = least == AckBoard::Stage::kNone ? "wait_bgsave" : kStages[static_cast<size_t>(least)];
    r.lag_ms = oldest < 0 ? -1 : now - oldest;
  }
  for (uint32_t i = 0; i < node_->shard_count(); ++i) {
    info.backlog_active = info.backlog_active || status_[i].keeps_backlog.load();
    info.backlog_bytes += status_[i].backlog_bytes.load();
    info.lost_records += status_[i].lost_records.load();
    info.lost_bytes += status_[i].lost_bytes.load();
  }
  node_->sync_clients().Describe(&info);
  info.last_backup_time = last_backup_time_.load();
  info.full_sync = full_sync_.phase();
  info.failover = failover_.state();
  info.sync_full = counts_.full.load();
  // It wraps if CONFIG RESETSTAT comes just before a partial synchronization is taken back.
  info.sync_partial_ok = static_cast<uint64_t>(std::max<int64_t>(0, static_cast<int64_t>(counts_.partial.load())));
  info.sync_partial_err = counts_.partial_refused.load();
  info.flows_unproven = counts_.unproven.load();
  return info;
}

bool ReplicaControl::loading() const {
  if (!following()) return false;
  if (reshaping_.load()) return true;
  const bool newcomer = newcomer_.load() && !catching_up();
  const std::lock_guard<std::mutex> lock(status_mutex_);
  for (uint32_t i = 0; i < statuses_; ++i) {
    if (!status_[i].whole.load()) return true;
    if (status_[i].heard_ms.load() >= 0) continue;
    if (origins_.foreign(i) || (newcomer && !origins_.ElectableAsOf(i))) return true;
  }
  return false;
}

bool ReplicaControl::linked() const {
  const std::lock_guard<std::mutex> lock(status_mutex_);
  return following() && std::all_of(status_.get(), status_.get() + statuses_,
                                    [](const FlowStatus& flow) { return flow.state.load() == FlowState::kConnected; });
}

bool ReplicaControl::was_linked() const {
  const std::lock_guard<std::mutex> lock(status_mutex_);
  return following() && std::all_of(status_.get(), status_.get() + statuses_,
                                    [](const FlowStatus& flow) { return flow.heard_ms.load() >= 0; });
}

LoadingFigures ReplicaControl::Loading() const {
  LoadingFigures figures;
  figures.loading = reshaping_.load();
  const bool aside = full_sync_.loads_aside();
  const std::lock_guard<std::mutex> lock(status_mutex_);
  for (uint32_t i = 0; i < statuses_; ++i) {
    const FlowStatus& s = status_[i];
    const int64_t since = s.sync_since_ms.load();
    figures.loading = figures.loading || !s.whole.load();
    figures.loaded_bytes += s.synced_bytes.load();
    if (since != 0 && (figures.since_ms == 0 || since < figures.since_ms)) figures.since_ms = since;
  }
  figures.async_loading = !figures.loading && aside;
  return figures;
}

}  // namespace skein::node
