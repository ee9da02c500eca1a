// What INFO and ROLE are told of replication.
#include <algorithm>
#include <limits>
#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/receive/redis_link.h"
#include "node/replication/replication_service.h"

namespace skein::node {

ReplicationInfo ReplicationService::Info() const {
  ReplicationInfo info;
  const int64_t now = ReadMonoMs();
  const std::shared_ptr<const role::Role> role = role_.get();
  info.priority = node_->config()->replica_priority;
  info.catching_up = role->restarted;
  if (role->following() && !role->restarted) info.upstream = role->primary.value_or(Upstream());
  if (info.upstream) {
    info.last_copy = lost_data_failover_.status();
    const DataOrigin origin = copy_.origins().Of(0);
    if (!node_->config()->cluster_enabled) {
      // Sentinel never promotes a replica with priority 0, and otherwise prefers the lowest value.
      const bool last_resort = !info.last_copy.empty() || (origin.from_file && origin.may_be_unique());
      if (last_resort && info.priority != 0) info.priority = std::numeric_limits<int32_t>::max();
      if (node_->shards().lacks_copy().load() || (origin.from_file && !last_resort)) info.priority = 0;
    }
    info.redis = node_->redis_link().Info();
    // The offset in the stream of Redis is unknown after a restart, and Sentinel must not compare this node's own.
    if (!info.redis && origin.run_id.starts_with(kRedisRunIdPrefix)) info.redis.emplace();
    info.stopped = copy_.flow_status(0)->stopped.load();
    for (uint32_t i = 0; i < node_->shard_count(); ++i) {
      FlowStatus& s = *copy_.flow_status(i);
      ReplicationInfo::Flow& flow = info.flows.emplace_back();
      flow.state = s.state.load();
      flow.received = node_->ShardEnd(i);
      flow.upstream_end = s.upstream_end.load();
      const int64_t heard = (flow.state == FlowState::kSync ? s.sync_io_ms : s.heard_ms).load();
      const int64_t down = s.down_since_ms.load();
      flow.last_io_ms = heard < 0 ? -1 : std::max<int64_t>(0, now - heard);
      flow.down_since_ms = down < 0 ? -1 : std::max<int64_t>(0, now - down);
      flow.whole = s.whole.load();
      const storage::MutexLock lock(&s.mutex);
      flow.error = s.error;
      if (i == 0) info.primary_id = s.primary_id;
    }
  }
  constexpr const char* kStages[] = {"none", "wait_bgsave", "send_bulk", "online"};
  // A replica is not shown as online until min-replicas-to-write takes it into account, or would if it were set.
  const bool refusing = driver_.lacks_replicas();
  const std::vector<AckBoard::View> views = node_->shards().acks().Look();
  const ConfigPtr config = node_->config();
  info.good_replicas = replicas_.CountGood(*config);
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
      if (s.received == 0 || (refusing && about_to_accept)) least = std::min(least, AckBoard::Stage::kSending);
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
    info.backlog_active = info.backlog_active || copy_.flow_status(i)->keeps_backlog.load();
    info.backlog_bytes += copy_.flow_status(i)->backlog_bytes.load();
    info.lost_records += copy_.flow_status(i)->lost_records.load();
    info.lost_bytes += copy_.flow_status(i)->lost_bytes.load();
  }
  node_->sync_clients().Describe(&info);
  info.last_backup_time = last_backup_time_.load();
  info.last_archived_time = last_archived_time_.load();
  info.full_sync = copy_.full_sync().phase();
  info.failover = failover_.state();
  info.sync_full = counts_.full.load();
  // It wraps if CONFIG RESETSTAT comes just before a partial synchronization is taken back.
  info.sync_partial_ok = static_cast<uint64_t>(std::max<int64_t>(0, static_cast<int64_t>(counts_.partial.load())));
  info.sync_partial_err = counts_.partial_refused.load();
  info.flows_unproven = counts_.unproven.load();
  return info;
}

}  // namespace skein::node
