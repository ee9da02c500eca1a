#include "node/replication/send/replica_set.h"

#include <algorithm>
#include <string>

#include "node/config/check.h"
#include "node/replication/loop_replication.h"
#include "node/shards/replica_commit.h"
#include "storage/log/backlog.h"

namespace skein::node {

void ReplicaSet::Reset() {
  board_ = std::make_unique<AckBoard>(node_->shard_count());
  node_->shards().set_acks(board_.get());
}

int64_t ReplicaSet::CountGood(const Config& config) const {
  const int64_t now = ReadMonoMs();
  const int64_t acked_ms = now - int64_t{config.min_replicas_max_lag} * 1000;
  const bus::TopologyPtr topology = node_->topology();
  if (topology != nullptr && topology->quorum.governed &&
      (ModeOf(config).unattended || topology->quorum.awaited.size() >= config.min_replicas_to_write)) {
    return topology->quorum.good_replicas;
  }
  if (!AwaitsReplicasUngoverned(config)) return board_->CountSince(acked_ms);
  // Replies do not wait for a replica that is out of step, so the write would be executed only to fail.
  return board_->CountSince(acked_ms, std::max<int64_t>(0, now - ReplicaPatienceMs(config.cluster_node_timeout)));
}

void ReplicaSet::Expect(std::optional<int64_t> asked_ms) {
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr) return;
  for (const bus::TopologyNode& node : topology->nodes) {
    if (node.myself || node.primary || node.shard_id() != topology->me().shard_id()) continue;
    if (node.loading || node.pfail || node.fail) continue;
    if (node.link_up) {
      board_->Expect(node.id(), ReadMonoMs());
    } else if (asked_ms.has_value()) {
      board_->Expect(node.id(), *asked_ms);
    }
  }
}

void ReplicaSet::Release() {
  const bus::TopologyPtr topology = node_->topology();
  const auto electable = [&](const std::string& id) {
    return topology == nullptr || std::ranges::any_of(topology->nodes, [&](const bus::TopologyNode& node) {
             return node.id() == id && node.shard_id() == topology->me().shard_id();
           });
  };
  board_->Release(ReadMonoMs() - ReplicaPatienceMs(node_->config()->cluster_node_timeout), electable);
}

void ReplicaSet::ExpireBacklogs(bool expirable) {
  if (!expirable || board_->any()) return unused_since_ms_.reset();
  if (!unused_since_ms_.has_value()) unused_since_ms_ = ReadMonoMs();
  const int64_t ttl_ms = int64_t{node_->config()->repl_backlog_ttl} * 1000;
  if (ttl_ms == 0 || ReadMonoMs() - *unused_since_ms_ < ttl_ms) return;
  unused_since_ms_.reset();
  node_->PostToAll([](LoopReplication& loop) {
    const auto pinned = [](const ShardHost* host) {  // by a change feed
      return host->log() != nullptr && host->log()->backlog() != nullptr && host->log()->backlog()->pinned();
    };
    if (!loop.has_senders() && std::ranges::none_of(loop.home().hosts(), pinned)) loop.home().KeepBacklogs(false);
  });
}

}  // namespace skein::node
