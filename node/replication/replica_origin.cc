// The node's part in protecting the last copy of its data: loading and saving the origins, and taking over.
#include <algorithm>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"

namespace skein::node {

void ReplicaControl::LoadOrigins(const storage::DataSetOptions& options, storage::UnixMillis snapshot_ms, bool quorum) {
  std::vector<std::vector<storage::Reign>> histories(node_->shard_count());
  node_->OnAllLoops([&](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) {
      origins_.NoteKeys(*host->shard());
      if (host->log() != nullptr) histories[host->index] = host->log()->history();
    }
  });
  if (!node_->config()->cluster_enabled) return;
  if (node_->config()->write_commit == WriteCommit::kQuorum || (quorum && node_->data().logged()))
    folder_id_.Load(options);
  std::vector<storage::Lsn> ends(node_->shard_count());
  for (uint32_t shard = 0; shard < ends.size(); ++shard) ends[shard] = node_->ShardEnd(shard);
  synced_offsets_.Load(options, folder_id_.get(), ends);
  if (node_->data().report().restored ||
      std::ranges::all_of(histories, [](const auto& history) { return history.empty(); }))
    origins_.SetLoadedSnapshot(snapshot_ms);
  std::vector<DataOrigin> origins = origin_file_.Load(options, histories);
  for (uint32_t shard = 0; shard < origins.size(); ++shard) origins_.Set(shard, std::move(origins[shard]));
}

void ReplicaControl::TendOrigins() {
  bool connected = true;
  for (uint32_t i = 0; i < node_->shard_count(); ++i) connected &= status_[i].state.load() == FlowState::kConnected;
  if (connected || !following()) file_keeper_.Reset();
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr || node_->starting() || stopping_.load()) return;
  lost_data_failover_.Tick(origins_.refusing());
  const ConfigPtr config = node_->config();
  // The flags come first: comparing the shard IDs of a large cluster costs more than the rest of a tick.
  const auto& nodes = topology->nodes;
  const bool paired = topology->me().primary_index != bus::kNobody ||
                      std::ranges::find(nodes, 0, &bus::TopologyNode::primary_index) != nodes.end();
  const bool alone = !paired && std::ranges::count(nodes, topology->me().shard_id(), &bus::TopologyNode::shard_id) == 1;
  // While the storage shard count changes, a restart would load the previous data, which the file describes.
  if (alone || node_->data().aside()) return;
  constexpr int64_t kShortestPeriodMs = 1000;
  std::vector<DataOrigin> origins = origins_.All();
  if (!node_->data().logged()) {
    // A restart would load an RDB file, which must count as too old for an election.
    constexpr int64_t kYearMs = int64_t{365} * 24 * 3600 * 1000;
    for (DataOrigin& origin : origins) origin.current_ms = -kYearMs;
  }
  origin_file_.Save(std::move(origins), std::max(kShortestPeriodMs, config->cluster_node_timeout / 2));
}

void ReplicaControl::DiscardLastCopy(const std::string& primary_id) {
  if (!origins_.refusing() || follows_id() != primary_id) return;
  LOG(WARNING) << "CLUSTER REPLICATE: discarding this replica's copy in favour of the primary's data";
  origins_.Forget();
}

void ReplicaControl::KeepFilesIfRequested() { file_keeper_.KeepIfRequested(node_->DataOptions(*node_->config())); }

}  // namespace skein::node
