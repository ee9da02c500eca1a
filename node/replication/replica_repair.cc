// The data plane's part in checking and repairing this node's copy under write-commit quorum (bus/quorum/copy_check.h).
#include <algorithm>
#include <cstring>
#include <optional>
#include <vector>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "storage/log/aof_log.h"

namespace skein::node {
namespace {

bus::LogTip TipOf(const storage::AofLog& log, storage::Lsn end) {
  bus::LogTip tip{.end = end};
  for (const storage::Reign& reign : log.HistoryUpTo(end)) {
    tip.epoch = std::max(tip.epoch, reign.epoch);
    std::memcpy(&tip.reign, reign.id.data(), sizeof tip.reign);
  }
  return tip;
}

}  // namespace

bus::CopyReport ReplicaControl::Copies() const {
  bus::CopyReport report{.folder = folder_id_.get(),
                         .whole = CheckWhole().ok() && !catching_up(),
                         .replicas = node_->shards().copies().Report(ReadMonoMs()),
                         .shortened = synced_offsets_.shortened()};
  if (report.folder == 0 || !report.whole) return report;
  for (const ShardHost* host : node_->shards().hosts()) {
    const auto* const log = dynamic_cast<const storage::AofLog*>(host->current_log());
    if (log == nullptr) {
      report.logs.clear();
      report.durable.clear();
      break;
    }
    report.durable.push_back(log->durable());
    report.logs.push_back(TipOf(*log, node_->ShardEnd(host->index)));
  }
  return report;
}

void ReplicaControl::TendSyncedOffsets() {
  const bus::TopologyPtr topology = node_->topology();
  if (topology == nullptr || stopping_.load() || !CheckWhole().ok()) return;
  const bus::QuorumStatus& quorum = topology->quorum;
  const bool wanted = quorum.governed || node_->config()->write_commit == WriteCommit::kQuorum;
  std::vector<storage::Lsn> durable, ends;
  for (const ShardHost* host : node_->shards().hosts()) {
    const storage::Log* const log = host->current_log();
    if (log == nullptr) return;
    durable.push_back(log->durable());
    ends.push_back(node_->ShardEnd(host->index));
  }
  synced_offsets_.Tend(wanted ? folder_id_.get() : 0, durable, ends, quorum.verified || !quorum.governed);
}

bool ReplicaControl::Repair(const bus::Topology& topology) {
  std::vector<std::optional<Upstream>> from;
  const bool idle = following() && promotion_ == nullptr && !catching_up() && !reshaping_.load();
  if (idle && topology.quorum.repair_from.size() == node_->shard_count()) {
    for (const std::string& id : topology.quorum.repair_from) {
      const auto node = std::ranges::find(topology.nodes, id, &bus::TopologyNode::id);
      from.push_back(node == topology.nodes.end() ? std::nullopt : UpstreamOf(*node));
    }
  }
  if (from == repair_from_) return !from.empty();
  repair_from_ = from;
  if (!idle) return false;
  for (size_t i = 0; i < from.size(); ++i) {
    if (const std::optional<Upstream>& source = from[i]) {
      LOG(INFO) << "storage shard " << i << ": fetching missing records from " << source->host << ":" << source->port;
    }
  }
  {
    const std::lock_guard lock(mutex_);
    upstream_.reset();  // so that a replica connects to its primary again afterwards
  }
  ++turn_;
  full_sync_.Cancel();
  OnLoops(
      [from](LoopReplication& loop) {
        loop.home().FollowLogs(true);
        from.empty() ? loop.Follow(std::nullopt) : loop.Fetch(from);
      },
      nullptr);
  return !repair_from_.empty();
}

}  // namespace skein::node
