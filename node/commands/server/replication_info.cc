// What Redis tells of its one log is told here of the sum over the shards; what is known of each shard is a section of
// its own.
#include "node/commands/server/replication_info.h"

#include <algorithm>

#include "fmt/format.h"
#include "node/api/node.h"
#include "node/commands/server/info_value.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

constexpr const char* kStates[] = {"connect", "connecting", "handshake", "sync", "connected"};

const char* Name(FlowState state) { return kStates[static_cast<size_t>(state)]; }

class Lines {
 public:
  template <typename... Args>
  void Add(fmt::format_string<Args...> format, Args&&... args) {
    text_ += fmt::format(format, std::forward<Args>(args)...);
    text_ += "\r\n";
  }
  std::string Take() { return std::move(text_); }

 private:
  std::string text_;
};

void AsReplica(const Node& node, const Config& config, const ReplicationInfo& info, uint64_t offset, Lines* out) {
  const Upstream& upstream = *info.upstream;
  const bool up =
      std::all_of(info.flows.begin(), info.flows.end(), [](const auto& f) { return f.state == FlowState::kConnected; });
  int64_t last_io = 0, down = 0;
  bool syncing = info.full_sync != FullSyncPhase::kNone;
  for (const ReplicationInfo::Flow& f : info.flows) {
    last_io = f.last_io_ms < 0 || last_io < 0 ? -1 : std::max(last_io, f.last_io_ms);
    down = std::max(down, f.down_since_ms);
    syncing = syncing || f.state == FlowState::kSync;
  }
  out->Add("master_host:{}", InfoValue(upstream.host));
  out->Add("master_port:{}", upstream.port);
  out->Add("master_link_status:{}", up ? "up" : "down");
  out->Add("master_last_io_seconds_ago:{}", up && last_io >= 0 ? last_io / 1000 : -1);
  out->Add("master_sync_in_progress:{}", syncing ? 1 : 0);
  if (syncing) {
    // The size of a snapshot that is sent while it is made is not known. Redis says 0 of it then, and counts down.
    const auto total = static_cast<int64_t>(info.redis ? info.redis->sync_bytes : 0);
    const auto read = static_cast<int64_t>(node.loading().loaded_bytes);
    out->Add("master_sync_total_bytes:{}", total);
    out->Add("master_sync_read_bytes:{}", read);
    out->Add("master_sync_left_bytes:{}", total - read);
    out->Add("master_sync_perc:{:.2f}", total == 0 ? 0 : 100 * static_cast<double>(read) / static_cast<double>(total));
    out->Add("master_sync_last_io_seconds_ago:{}", last_io < 0 ? -1 : last_io / 1000);
  }
  out->Add("slave_read_repl_offset:{}", info.redis ? static_cast<uint64_t>(info.redis->read_offset) : offset);
  out->Add("slave_repl_offset:{}", offset);
  if (!up) out->Add("master_link_down_since_seconds:{}", down / 1000);
  // Sentinel would promote it, and then erase the primary's data with it.
  out->Add("slave_priority:{}", info.priority);
  out->Add("slave_read_only:1");
  out->Add("replica_announced:{}", config.replica_announced ? 1 : 0);
}

}  // namespace

const char* LinkState(const ReplicationInfo& info) {
  FlowState least = FlowState::kConnected;
  for (const ReplicationInfo::Flow& f : info.flows) least = std::min(least, f.state);
  return Name(least);
}

uint64_t ReportedOffset(const ReplicationInfo& info, uint64_t own) {
  return info.redis ? static_cast<uint64_t>(info.redis->position.offset) : own;
}

std::string ReplicationFields(const Node& node, const Config& config, const ReplicationInfo& info, uint64_t own) {
  const uint64_t offset = ReportedOffset(info, own);
  Lines out;
  out.Add("role:{}", info.upstream ? "slave" : "master");
  if (info.upstream) AsReplica(node, config, info, offset, &out);
  out.Add("connected_slaves:{}", info.replicas.size());
  if (!info.upstream && config.min_replicas_to_write != 0 && config.min_replicas_max_lag != 0) {
    out.Add("min_slaves_good_slaves:{}", info.good_replicas);
  }
  for (size_t i = 0; i < info.replicas.size(); ++i) {
    const ReplicationInfo::Replica& r = info.replicas[i];
    out.Add("slave{}:ip={},port={},state={},offset={},lag={}", i, r.ip, r.port, r.state, r.received,
            std::max<int64_t>(r.lag_ms, 0) / 1000);
  }
  for (size_t i = 0; i < info.sync_replicas.size(); ++i) {
    const ReplicationInfo::SyncReplica& r = info.sync_replicas[i];
    out.Add("sync_replica{}:ip={},port={},state={},offset={},lag={},pending_bytes={}", i, r.ip, r.port, r.state,
            r.offset, r.lag_ms / 1000, r.pending_bytes);
  }
  if (!info.sync_refusal.empty()) out.Add("sync_last_refusal:{}", InfoValue(info.sync_refusal));
  constexpr const char* kFailoverStates[] = {"no-failover", "waiting-for-sync", "failover-in-progress"};
  out.Add("master_failover_state:{}", kFailoverStates[static_cast<size_t>(info.failover)]);
  const std::string& replid = info.redis ? info.redis->position.replid : info.primary_id;
  const RedisPosition previous = info.redis ? info.redis->previous : RedisPosition();
  out.Add("master_replid:{}", replid.empty() ? node.process().run_id : replid);
  out.Add("master_replid2:{}", previous.replid.empty() ? std::string(40, '0') : previous.replid);
  out.Add("master_repl_offset:{}", offset);
  out.Add("second_repl_offset:{}", previous.replid.empty() ? -1 : previous.offset + 1);
  out.Add("repl_backlog_active:{}", info.backlog_active ? 1 : 0);
  out.Add("repl_backlog_size:{}", config.repl_backlog_size);
  out.Add("repl_backlog_first_byte_offset:{}",
          info.backlog_active ? offset - std::min(offset, info.backlog_bytes) + 1 : 0);
  out.Add("repl_backlog_histlen:{}", info.backlog_bytes);
  return out.Take();
}

std::string FlowFields(const ReplicationInfo& info) {
  Lines out;
  out.Add("master_catching_up:{}", info.catching_up ? 1 : 0);
  out.Add("holds_last_copy:{}", info.last_copy.empty() ? 0 : 1);
  if (!info.last_copy.empty()) out.Add("last_copy_status:{}", InfoValue(info.last_copy));
  if (info.redis) {
    out.Add("master_protocol:psync");
    out.Add("replication_stopped:{}", info.stopped ? 1 : 0);
  }
  constexpr const char* kPhases[] = {"none", "receiving", "verifying", "loading"};
  out.Add("full_sync_phase:{}", kPhases[static_cast<size_t>(info.full_sync)]);
  out.Add("flows_unproven:{}", info.flows_unproven);
  out.Add("lost_records:{}", info.lost_records);
  out.Add("lost_bytes:{}", info.lost_bytes);
  for (size_t shard = 0; shard < info.flows.size(); ++shard) {
    const ReplicationInfo::Flow& f = info.flows[shard];
    out.Add("flow{}:state={},lsn={},primary_lsn={},last_io_ms={},whole={}", shard, Name(f.state), f.received,
            std::max(f.received, f.upstream_end), f.last_io_ms, f.whole ? 1 : 0);
    if (!f.error.empty()) out.Add("flow{}_error:{}", shard, InfoValue(f.error));
  }
  for (size_t i = 0; i < info.replicas.size(); ++i) {
    const ReplicationInfo::Replica& r = info.replicas[i];
    out.Add("replica{}:id={},ip={},port={},durable_offset={}", i, r.id, r.ip, r.port, r.durable);
    for (size_t shard = 0; shard < r.received_lsn.size(); ++shard) {
      out.Add("replica{}_shard{}:state={},received_lsn={},durable_lsn={}", i, shard, r.states[shard],
              r.received_lsn[shard], r.durable_lsn[shard]);
    }
  }
  return out.Take();
}

}  // namespace skein::node
