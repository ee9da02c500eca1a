#include "node/replication/replication_service.h"

#include <memory>
#include <utility>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "storage/log/reset_mark.h"

namespace skein::node {

void ReplicationService::Promote(uint64_t epoch, std::function<void(const absl::Status&)> done) {
  node_->Post(0, [this, epoch, done = std::move(done)](LoopReplication&) { driver_.Promote(epoch, done); });
}

void ReplicationService::BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) {
  Promote(node_->topology()->current_epoch, [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    const auto flush = [](LoopReplication& loop) {
      for (ShardHost* host : loop.home().hosts()) {
        storage::Shard& shard = *host->shard();
        shard.Begin(loop.now_unix_ms());
        if (host->log() != nullptr) storage::AppendResetMark(host->log());
        shard.FlushAll(/*lazy=*/true);
        shard.ClearDefinitions();
        shard.End();
        if (host->log() != nullptr) host->state().whole = host->log()->end();
      }
    };
    node_->PostToAll(flush, [this, done] {
      for (const ShardHost* host : node_->shards().hosts()) {
        const storage::Log* const log = host->current_log();
        if (log != nullptr && absl::IsFailedPrecondition(log->MayWrite())) return done(log->MayWrite());
      }
      done(absl::OkStatus());
    });
  });
}

void ReplicationService::Freeze(int64_t until_mono_ms, std::function<void(std::vector<uint64_t>)> done) {
  auto ends = std::make_shared<std::vector<uint64_t>>(node_->shard_count());
  node_->PostToAll(
      [ends, until_mono_ms](LoopReplication& loop) {
        loop.home().Freeze(until_mono_ms);
        for (const ShardHost* host : loop.home().hosts()) {
          if (host->log() != nullptr && host->index < ends->size()) (*ends)[host->index] = host->log()->end();
        }
      },
      [ends, done = std::move(done)] { done(std::move(*ends)); });
}

void ReplicationService::Unfreeze() {
  node_->PostToAll([](LoopReplication& loop) { loop.home().Freeze(0); });
}

void ReplicationService::DiscardLastCopy(const std::string& primary_id) {
  if (!copy_.holds_last_copy() || role_.get()->primary.value_or(Upstream()).id != primary_id) return;
  LOG(WARNING) << "CLUSTER REPLICATE: discarding this replica's copy in favour of the primary's data";
  copy_.origins().Forget();
}

void ReplicationService::Describe(bus::DataPlane* data_plane) {
  const std::shared_ptr<const role::Role> role = role_.get();
  data_plane->positions.resize(node_->shard_count());
  for (uint32_t i = 0; i < node_->shard_count(); ++i)
    data_plane->positions[i] = copy_.origins().RankOf(i, node_->ShardEnd(i));
  data_plane->data_age_ms = role->restarted ? 0 : copy_.data_age_ms();
  data_plane->loading = copy_.loading();
  const ConfigPtr config = node_->config();
  data_plane->traits = {config->replica_priority, config->replica_announced, role->following() && !copy_.linked()};
  data_plane->copies = files_.Report(role->restarted);
  for (uint32_t i = 0; i < data_plane->copies.logs.size(); ++i) {
    const FlowStatus& flow = *copy_.flow_status(i);
    data_plane->copies.input.push_back(static_cast<uint64_t>(flow.heard_ms.load()) + flow.synced_bytes.load());
  }
  // The replica that is ahead may as well take over.
  if (role->restarted && role->fetching) data_plane->healthy = false;
}

void ReplicationService::OnConfigChanged() {
  const EventLoop* const here = EventLoop::Current();
  if (here == nullptr || here->index() != 0) return OnFlowChanged();
  driver_.UpdateGuard();
}

void ReplicationService::OnDataExchanged() {
  replicas_.Reset();
  copy_.Reset();
  if (!node_->starting()) files_.OnReplaced();
}

void ReplicationService::BeginStop() {
  stopping_.store(true);
  driver_.Stop();
  copy_.full_sync().Stop();
  files_.Stop();
}

void ReplicationService::Tick() {
  CheckFlows();
  failover_.Tick();
  replicas_.Release();
  replicas_.ExpireBacklogs(!following() && copy_.flow_status(0)->keeps_backlog.load());
  if (const bus::TopologyPtr topology = node_->topology(); topology != nullptr && !stopping_.load()) {
    files_.UpdateFolderId(topology->quorum, *role_.get());
    files_.UpdateSyncedOffsets(topology->quorum);
  }
}

void ReplicationService::CheckFlows() {
  driver_.Handle(role::Tick{});
  if (!following() || copy_.linked()) copy_.file_keeper().Reset();
  if (node_->starting() || stopping_.load()) return;
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr && node_->config()->cluster_enabled) return;
  lost_data_failover_.Tick();
  topology == nullptr ? files_.UpdateStandaloneOrigin(following()) : files_.UpdateOrigins(*topology);
}

void ReplicationService::BeforeTopology(const bus::Topology& topology) {
  const bus::TopologyNode& me = topology.me();
  const bool follows = !me.primary && !me.witness && me.primary_index < topology.nodes.size();
  copy_.origins().SetSource(follows ? std::optional(topology.nodes[me.primary_index].shard_id()) : std::nullopt);
}

void ReplicationService::OnTopology(const bus::TopologyPtr& topology) {
  copy_.origins().OnTopology(*topology);
  driver_.Handle(role::TopologyChanged{topology});
}

void ReplicationService::OnFlowChanged() {
  node_->Post(0, [this](LoopReplication&) { CheckFlows(); });
}

void ReplicationService::OnOtherShape(const Upstream& peer, DataShape shape) {
  node_->Post(0, [this, peer, shape](LoopReplication&) {
    if (!stopping_.load()) driver_.OnOtherShape(peer, shape);
  });
}

}  // namespace skein::node
