#include "node/replication/receive/partial_units.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "node/replication/host.h"
#include "node/replication/loop_replication.h"
#include "storage/log/record_log.h"

namespace skein::node {

bool IsLeftWithPartialUnits(Node& node) {
  if (node.replication() == nullptr) return false;
  ShardSet& shards = dynamic_cast<ReplicationHost&>(node).shards();
  const ReplicationInfo info = node.replication()->Info();
  return info.upstream.has_value() && !shards.units().all_complete() && info.full_sync == FullSyncPhase::kNone &&
         std::ranges::none_of(shards.hosts(), [](const ShardHost* host) { return host->current_log() == nullptr; }) &&
         std::ranges::none_of(info.flows, [](const auto& flow) { return flow.state >= FlowState::kSync; });
}

void AcceptPartialUnits(Node& node, const std::function<void()>& done) {
  auto& replica = dynamic_cast<ReplicationHost&>(node);
  for (const ShardHost* host : replica.shards().hosts()) {
    storage::RecordLog* const log = storage::RecordLog::Of(host->current_log());
    if (log == nullptr) continue;
    for (const storage::UnitPart& part : log->dependencies()) {
      const storage::RecordLog* const other = storage::RecordLog::Of(replica.shards().at(part.shard).current_log());
      if (other == nullptr || other->StateOf(part) == storage::PartState::kPresent) continue;
      LOG(WARNING) << "forced failover: accepting incomplete transactions: storage shard " << host->index
                   << " has writes whose other parts, up to LSN " << part.lsn << ", are missing in storage shard "
                   << part.shard;
      log->RemoveDependency(part);
    }
  }
  const auto check = [](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) {
      if (!loop.node().shards().units().complete(host->index)) loop.CheckWhole(*host);
    }
  };
  replica.PostToAll(check, done);
}

}  // namespace skein::node
