#include "node/replication/recovery/lost_data_failover.h"

#include <algorithm>
#include <utility>

#include "bus/api/command.h"
#include "fmt/format.h"
#include "glog/logging.h"
#include "node/config/check.h"
#include "node/replication/loop_replication.h"

namespace skein::node {
namespace {

constexpr int64_t kFailoverAgainMs = 1000;

// Whether a takeover has given up writes of this node's shard, and this copy is not in sync. Without a takeover, the
// primary has lost its data before the mode was in force, and nobody has accepted that loss.
bool ShardRestartedWithoutThisCopy(const bus::Topology& topology) {
  const auto is_me = [&](bus::NodeIndex node) {
    return node < topology.nodes.size() && topology.nodes[node].id() == topology.me().id();
  };
  return std::ranges::any_of(topology.quorum.groups, [&](const bus::ShardConfiguration& group) {
    return group.shard_id == topology.me().shard_id() && group.takeovers != 0 &&
           std::ranges::none_of(group.members, is_me);
  });
}

}  // namespace

void LostDataFailover::Tick() {
  if (!copy_->holds_last_copy()) {
    if (std::exchange(next_ms_, 0) == 0) return;
    const storage::MutexLock lock(&mutex_);
    return status_.clear();
  }
  const int64_t now = ReadMonoMs();
  if (now < next_ms_) return;
  next_ms_ = now + kFailoverAgainMs;
  const ConfigPtr config = node_->config();
  if (!config->cluster_enabled) return ReportStandalone();
  // The keys stay until a full synchronization replaces them, which only the primary of the current term can offer.
  const CommitMode& mode = ModeOf(*config);
  // A replica that is never promoted may have had better data than the node that restarted the shard.
  if (((mode.unattended && !NeverPromoted(*config)) || (mode.governed && config->cluster_replace_lost_shards)) &&
      ShardRestartedWithoutThisCopy(*node_->topology())) {
    LOG(WARNING) << "discarding this replica's copy, because its shard has started again without it";
    return copy_->origins().Forget();
  }
  if (const std::string obstacle = Obstacle(); !obstacle.empty()) return Report(obstacle);
  const bus::FailoverCommand command{bus::FailoverKind::kPrimaryLostData};
  node_->bus()->Submit(command, [this](const bus::OperatorReply& reply) {
    const bool refused = reply.kind == bus::OperatorReply::Kind::kError;
    node_->Post(
        0, [this, why = refused ? reply.text.substr(reply.text.find(' ') + 1) : ""](LoopReplication&) { Report(why); });
  });
}

std::string LostDataFailover::Obstacle() const {
  const ConfigPtr config = node_->config();
  const int64_t age = copy_->data_age_ms();
  if (age < 0) return "its own data is incomplete; with appendonly yes, a restart loads its previous files";
  if (config->cluster_replica_no_failover) return "cluster-replica-no-failover is set";
  if (copy_->origins().PrimaryMayBeNewer()) {
    return "the primary has loaded a snapshot that may be newer than this copy";
  }
  // As in an election. The primary's writes since then may be worth more than this copy.
  const int64_t limit = config->cluster_node_timeout * config->cluster_replica_validity_factor;
  if (limit > 0 && age - config->cluster_node_timeout > limit) {
    return "its data is older than cluster-replica-validity-factor allows";
  }
  return "";
}

void LostDataFailover::Report(const std::string& obstacle) {
  const bus::TopologyPtr topology = node_->topology();
  const bus::NodeIndex primary = topology->me().primary_index;
  if (next_ms_ == 0 || primary >= topology->nodes.size()) return;
  std::string status = "the primary has restarted without this shard's history; this replica keeps its copy and ";
  if (obstacle.empty()) {
    status += "is taking over";
  } else {
    status += "cannot take over (" + obstacle +
              "). Run CLUSTER DOCTOR, which compares the copies and names the one to promote. "
              "To discard this copy, run CLUSTER REPLICATE " +
              topology->nodes[primary].id();
  }
  SetStatus(std::move(status));
}

void LostDataFailover::ReportStandalone() {
  const std::optional<Upstream> primary = role_->get()->primary;
  if (!primary.has_value()) return;
  // Subscribers get none of the primary's messages for as long as this lasts.
  Broker& broker = node_->flows_of(0).locks()->outbox().broker();
  EventLoop::Current()->WakeLater(broker.NoteLossUpstream(ReadMonoMs()));
  const DataOrigin origin = copy_->origins().Of(0);
  std::string status =
      "after a restart, the primary may lack writes that this replica has; this replica keeps its copy and does not "
      "replicate. To keep this copy, run REPLICAOF NO ONE here and make the primary a replica of this node, which "
      "discards the writes that only the primary has.";
  if (!origin.primary_id.empty() && origin.primary_id != primary->name()) {
    const std::string_view source = origin.primary_id;
    const size_t colon = source.rfind(':');
    status = fmt::format(
        "this replica has data from {}, which the primary in replicaof lacks; this replica "
        "keeps its copy and does not replicate. To keep this copy, run REPLICAOF {} {} here, and correct replicaof.",
        source, source.substr(0, colon), source.substr(colon + 1));
  }
  SetStatus(fmt::format("{} To discard this copy, run REPLICAOF NO ONE and then REPLICAOF {} {} here", status,
                        primary->host, primary->port));
}

void LostDataFailover::SetStatus(std::string status) {
  const storage::MutexLock lock(&mutex_);
  LOG_IF(WARNING, status != status_) << status;
  status_ = std::move(status);
}

std::string LostDataFailover::status() const {
  const storage::MutexLock lock(&mutex_);
  return status_;
}

}  // namespace skein::node
