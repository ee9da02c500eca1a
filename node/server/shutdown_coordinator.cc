#include "node/server/shutdown_coordinator.h"

#include <algorithm>

#include "glog/logging.h"

namespace skein::node {
namespace {

bool IsLastCopyInMemory(const bus::Topology& cluster) {
  const bus::QuorumStatus& quorum = cluster.quorum;
  const auto shard = std::ranges::find(quorum.groups, cluster.me().shard_id(), &bus::ShardConfiguration::shard_id);
  if (quorum.copy_kind != bus::CopyKind::kMemory || !quorum.verified || shard == quorum.groups.end()) return false;
  // A copy that has stopped stays a member for as long as its shard is idle or has no majority.
  const auto remains = [&](bus::NodeIndex member) {
    return member != 0 && member != bus::kNobody && cluster.nodes[member].link_up;
  };
  return std::ranges::count(shard->members, bus::NodeIndex{0}) != 0 && std::ranges::none_of(shard->members, remains);
}

}  // namespace

absl::Status ShutdownCoordinator::Admit(const ShutdownOptions& options) {
  const bus::TopologyPtr cluster = topology_();
  if (options.safe && cluster != nullptr && cluster->me().primary && cluster->me().slot_count != 0) {
    LOG(WARNING) << (options.force ? "shutting down by FORCE although" : "shutdown refused by SAFE because")
                 << " this node is a primary with slots";
    if (!options.force) return absl::FailedPreconditionError("this node is a primary with slots");
  }
  if (options.nosave) abandons_scripts_.store(true, std::memory_order_relaxed);
  return absl::OkStatus();
}

absl::Status ShutdownCoordinator::Request(ShutdownRequest request) {
  if (!request.options.force) {
    // The buffered records can still be saved if the AOF becomes writable again.
    const storage::DataSet::Stats stats = aof_stats_();
    if (stats.enabled && !stats.last_write_ok && stats.pending_bytes != 0) {
      LOG(ERROR) << "shutdown refused: the append-only file cannot be written, and " << stats.pending_bytes
                 << " bytes are not saved (SHUTDOWN FORCE discards them)";
      return absl::FailedPreconditionError("the append-only file cannot be written");
    }
  }
  if (absl::Status status = Admit(request.options); !status.ok()) return status;
  if (!requests_.Add(std::move(request))) return absl::FailedPreconditionError("a shutdown is in progress");
  LOG(INFO) << "shutdown requested";
  return absl::OkStatus();
}

absl::Status ShutdownCoordinator::Prepare(const ShutdownOptions& of_signal, const Steps& steps) {
  if (!requests_.pending()) {
    if (absl::Status status = Admit(of_signal); !status.ok()) return status;
    requests_.Add({of_signal, nullptr, nullptr});
  }
  stopping_.store(true, std::memory_order_relaxed);
  const auto resume = [&] {
    stopping_.store(false, std::memory_order_relaxed);
    abandons_scripts_.store(requests_.options().value_or(ShutdownOptions()).nosave, std::memory_order_relaxed);
    steps.resume_writes();
  };
  // A request that directly follows SHUTDOWN ABORT starts a new wait.
  while (!steps.drain_replicas(requests_) || !requests_.Commit()) {
    if (!requests_.EndIfAborted()) continue;
    LOG(WARNING) << "shutdown aborted by SHUTDOWN ABORT";
    resume();
    return absl::AbortedError("the shutdown was aborted");
  }
  const ShutdownOptions options = *requests_.options();
  absl::Status status = steps.save(options);
  if (!status.ok() && !options.force) {
    LOG(ERROR) << "not stopping, so that the data is not lost (SHUTDOWN NOSAVE or FORCE discards it)";
    resume();
    requests_.Finish(/*stops=*/false);
    return status;
  }
  const bus::TopologyPtr cluster = topology_();
  LOG_IF(WARNING, cluster != nullptr && IsLastCopyInMemory(*cluster))
      << "shutting down the last reachable in-sync copy of this shard: the copy is in memory, so the shard "
         "stops and loses the writes that no snapshot or AOF has; see ops/runbooks/stopped-shard.md";
  return absl::OkStatus();
}

void ShutdownCoordinator::Accept() {
  requests_.Finish(/*stops=*/true);
  stopping_.store(true, std::memory_order_relaxed);
}

}  // namespace skein::node
