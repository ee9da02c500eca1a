// Which replicas a primary's writes depend on, under write-commit replica and quorum, and min-replicas-to-write.
#include <algorithm>
#include <string>

#include "node/config/check.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "node/shards/replica_commit.h"

namespace skein::node {

void ReplicaControl::ExpectReplicas() {
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr) return;
  for (const bus::TopologyNode& node : topology->nodes) {
    if (node.myself || node.primary || node.shard_id() != topology->me().shard_id()) continue;
    if (node.loading || node.pfail || node.fail) continue;
    const uint16_t port = node.client_port(/*tls=*/false);
    if (node.link_up) {
      board_->Expect(node.id(), port, ReadMonoMs());
    } else if (catching_up()) {
      board_->Expect(node.id(), port, catch_up_->began_ms());  // the time spent waiting for its answer counts
    }
  }
}

void ReplicaControl::ReleaseReplicas() {
  const bus::TopologyPtr topology = node_->topology();
  const auto electable = [&](const std::string& id) {
    return topology == nullptr || std::ranges::any_of(topology->nodes, [&](const bus::TopologyNode& node) {
             return node.id() == id && node.shard_id() == topology->me().shard_id();
           });
  };
  board_->Release(ReadMonoMs() - ReplicaPatienceMs(node_->config()->cluster_node_timeout), electable);
}

void ReplicaControl::TendFolderId() {
  const ConfigPtr config = node_->config();
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr || stopping_.load()) return;
  if (!config->appendonly) return folder_id_.Clear();
  // A voter that restarts with an AOF but no ID counts as restored.
  const bool wanted = config->write_commit == WriteCommit::kQuorum || topology->quorum.governed ||
                      topology->quorum.state == bus::QuorumState::kOn;
  if (wanted && node_->data().logged() && !node_->data().aside() && folder_id_.needs_load()) {
    folder_id_.LoadInBackground(node_->DataOptions(*config));
  }
}

int64_t ReplicaControl::GoodReplicas(const Config& config) const {
  const int64_t now = ReadMonoMs();
  const int64_t acked_ms = now - int64_t{config.min_replicas_max_lag} * 1000;
  const bus::TopologyPtr topology = node_->topology();
  if (topology != nullptr && topology->quorum.governed &&
      topology->quorum.awaited.size() >= config.min_replicas_to_write) {
    return topology->quorum.good_replicas;
  }
  if (!WaitsForReplicas(config)) return board_->CountSince(acked_ms);
  // Replies do not wait for a replica that is out of step, so the write would be executed only to fail.
  return board_->CountSince(acked_ms, std::max<int64_t>(0, now - ReplicaPatienceMs(config.cluster_node_timeout)));
}

}  // namespace skein::node
