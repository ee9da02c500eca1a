#include "node/replication/recovery/lost_data_failover.h"

#include <algorithm>
#include <utility>

#include "bus/api/command.h"
#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"

namespace skein::node {
namespace {

constexpr int64_t kFailoverAgainMs = 1000;
// Enough for another replica to reconnect, notice the loss and be elected.
constexpr int64_t kRankDelayMs = 3000;

}  // namespace

void LostDataFailover::Tick(bool needed) {
  if (!needed) {
    if (!std::exchange(since_ms_, std::nullopt).has_value()) return;
    const std::lock_guard lock(mutex_);
    return status_.clear();
  }
  const int64_t now = ReadMonoMs();
  if (!since_ms_.has_value()) since_ms_ = next_ms_ = now;
  if (now < next_ms_) return;
  next_ms_ = now + kFailoverAgainMs;
  if (const std::string obstacle = Obstacle(); !obstacle.empty()) return Report(obstacle);
  if (now - *since_ms_ < Rank(*node_->topology()) * kRankDelayMs) return Report("");
  const bus::FailoverCommand command{bus::FailoverKind::kPrimaryLostData};
  node_->bus()->Submit(command, [this](const bus::OperatorReply& reply) {
    const bool refused = reply.kind == bus::OperatorReply::Kind::kError;
    node_->Post(
        0, [this, why = refused ? reply.text.substr(reply.text.find(' ') + 1) : ""](LoopReplication&) { Report(why); });
  });
}

std::string LostDataFailover::Obstacle() const {
  const ConfigPtr config = node_->config();
  const int64_t age = node_->control().data_age_ms();
  if (age < 0) return "its own data is incomplete; with appendonly yes, a restart loads its previous files";
  if (config->cluster_replica_no_failover) return "cluster-replica-no-failover is set";
  if (node_->control().origins().PrimaryMayBeNewer()) {
    return "the primary has loaded a snapshot that may be newer than this copy";
  }
  // As in an election. The primary's writes since then may be worth more than this copy.
  const int64_t limit = config->cluster_node_timeout * config->cluster_replica_validity_factor;
  if (limit > 0 && age - config->cluster_node_timeout > limit) {
    return "its data is older than cluster-replica-validity-factor allows";
  }
  return "";
}

int64_t LostDataFailover::Rank(const bus::Topology& topology) const {
  uint64_t offset = 0;
  for (uint32_t shard = 0; shard < node_->shard_count(); ++shard) offset += node_->ShardEnd(shard);
  return std::ranges::count_if(topology.nodes, [&](const bus::TopologyNode& node) {
    return !node.myself && !node.primary && node.primary_index == topology.me().primary_index && !node.fail &&
           !node.no_failover && node.offset > offset;
  });
}

void LostDataFailover::Report(const std::string& obstacle) {
  const bus::TopologyPtr topology = node_->topology();
  const bus::NodeIndex primary = topology->me().primary_index;
  if (!since_ms_.has_value() || primary >= topology->nodes.size()) return;
  std::string status = "the primary has restarted without this shard's history; this replica keeps its copy and ";
  if (obstacle.empty()) {
    status += "is taking over";
  } else {
    status += "cannot take over (" + obstacle +
              "). Run CLUSTER DOCTOR, which compares the copies and names the one to promote. "
              "To discard this copy, run CLUSTER REPLICATE " +
              topology->nodes[primary].id();
  }
  const std::lock_guard lock(mutex_);
  LOG_IF(WARNING, status != status_) << status;
  status_ = std::move(status);
}

std::string LostDataFailover::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

}  // namespace skein::node
