#include "node/replication/recovery/memory_copy.h"

#include <algorithm>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/layout.h"
#include "storage/follow/flows.h"

namespace skein::node {

bool MemoryCopy::Load(const storage::DataSetOptions& options, bool quorum) {
  storage::FileSystem* const fs = storage::FileSystemOf(options);
  const WriteCommit setting = node_->config()->write_commit;
  const bool stays = quorum && setting != WriteCommit::kQuorum && storage::IsMarkedInMemory(options);
  const bool wanted = stays || setting == WriteCommit::kQuorumMemory || setting == WriteCommit::kInSync;
  // A copy that stopped as one on disk has all that it confirmed, and may be the last. Tend moves it.
  if (!wanted || (node_->data().logged() && storage::ReadCopyId(fs, storage::AppendDir(options)).ok())) {
    const absl::Status unmarked = storage::MarkInMemory(options, false);
    LOG_IF(WARNING, !unmarked.ok()) << unmarked.message();
    return false;
  }
  if (storage::Flows* const flows = node_->data().flows()) flows->KeepLogs();
  id_->CreateInMemory(options);
  ConfirmApplied(id_->only_in_memory());
  return true;
}

bool MemoryCopy::Tend(const role::Role& role, bool governed) {
  const bool idle = id_->Poll();
  const ConfigPtr config = node_->config();
  // The AOF may have been disabled just as the ID was being stored.
  const bool lost_aof = used_ && governed && !config->appendonly;
  if (config->write_commit != WriteCommit::kQuorumMemory && config->write_commit != WriteCommit::kInSync &&
      !id_->in_memory() && !lost_aof) {
    sync_.reset();
    emptied_.store(false);
    return false;
  }
  used_ = true;
  TendLogs(role);
  if (!idle) return true;
  const bool has_aof = config->appendonly && node_->data().logged() && !node_->data().aside();
  if (config->write_commit != WriteCommit::kQuorum || !has_aof) {
    sync_.reset();
    id_->only_in_memory() ? ConfirmApplied(true) : id_->MoveToMemory(node_->data_control().Options(*config));
  } else if (sync_ == nullptr) {
    BeginSync();
  } else if (IsSynced()) {
    id_->MoveToDisk(node_->data_control().Options(*config));
  }
  return true;
}

// A node without an AOF otherwise has no logs until a replica connects.
void MemoryCopy::TendLogs(const role::Role& role) {
  storage::Flows* const flows = node_->data().flows();
  if (flows == nullptr || role.reshaping) return emptied_.store(false);
  flows->KeepLogs();
  bool missing = false, emptied = false;
  for (const ShardHost* host : node_->shards().hosts()) {
    if (host->current_log() != nullptr) continue;
    const FlowStatus& flow = *copy_->flow_status(host->index);
    missing |= flow.whole.load();
    emptied |= !flow.whole.load() && !flow.cutting.load();
  }
  emptied_.store(emptied && copy_->full_sync().phase() == FullSyncPhase::kNone);
  // A log that starts during a promotion could miss its reign.
  if (!missing || role.phase == role::Phase::kPromoting) return;
  flows->StartMemoryLogs(role.following(), [](const absl::Status& status) {
    LOG_IF(ERROR, !status.ok()) << "no log in memory: " << status.message();
  });
}

void MemoryCopy::ConfirmApplied(bool yes) {
  if (node_->shards().copies().SetConfirmsApplied(yes)) node_->commit_signals().ReviewCommitPoint();
}

void MemoryCopy::BeginSync() {
  ConfirmApplied(false);
  sync_ = std::make_shared<Sync>();
  sync_->ends.resize(node_->shard_count());
  const auto ask = [sync = sync_](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) {
      if (host->log() == nullptr || host->index >= sync->ends.size()) continue;
      sync->ends[host->index] = host->log()->end();
      host->log()->AskSync(host->log()->end());
    }
  };
  // Any loop commits records of any log, so the ends are read only after all loops wait for syncs again.
  node_->PostToAll([](LoopReplication&) {},
                   [node = node_, ask, sync = sync_] { node->PostToAll(ask, [sync] { sync->asked = true; }); });
}

bool MemoryCopy::IsSynced() const {
  const auto synced = [this](const ShardHost* host) {
    const storage::Log* const log = host->current_log();
    return log != nullptr && log->durable() >= std::min(sync_->ends[host->index], host->end());  // it may be truncated
  };
  return sync_->asked && copy_->CheckComplete().ok() && std::ranges::all_of(node_->shards().hosts(), synced);
}

}  // namespace skein::node
