#include "node/replication/recovery/copy_kind_switch.h"

#include <algorithm>

#include "glog/logging.h"
#include "node/config/check.h"
#include "node/replication/loop_replication.h"
#include "storage/folder/copy_id.h"
#include "storage/follow/flows.h"

namespace skein::node {

std::optional<bus::CopyKind> CopyKindSwitch::Wanted(std::optional<bus::CopyKind> present, bool takes_part) const {
  using enum bus::CopyKind;
  const ConfigPtr config = node_->config();
  const CommitMode& mode = ModeOf(*config);
  // After a failed sync, the kernel may have dropped records that were written.
  const bool has_aof = config->appendonly && node_->data().logged() && !node_->data().stats().sync_failed;
  if (mode.copy_ends_with_process) return kMemory;
  if (mode.governed && has_aof) return SyncsEachWrite(*config) ? kDisk : kAof;
  if (mode.governed && !mode.needs_aof) return kMemory;
  // While the mode is being switched off, the copy keeps its kind for as long as it can.
  if (present.value_or(kDisk) != kDisk) return has_aof ? *present : kMemory;
  // A voter that restarts with an AOF but no ID counts as restored.
  return has_aof && (takes_part || present.has_value()) ? std::optional(kDisk) : std::nullopt;
}

bool CopyKindSwitch::MayLoseAof(std::optional<bus::CopyKind> kind) const {
  return kind.value_or(bus::CopyKind::kDisk) != bus::CopyKind::kDisk || ModeOf(*node_->config()).unattended;
}

void CopyKindSwitch::Load(const storage::DataSetOptions& options, bool takes_part) {
  const std::optional<bus::CopyKind> stored = FolderId::StoredKind(options);
  std::optional<bus::CopyKind> kind = Wanted(takes_part ? stored : std::nullopt, takes_part);
  if (!kind.has_value()) {
    const absl::Status unmarked = storage::MarkInMemory(options, false);
    LOG_IF(WARNING, !unmarked.ok()) << unmarked.message();
    return;
  }
  // A copy that has survived its process may be the last, so it keeps its ID until Tend moves that to memory.
  if (kind == bus::CopyKind::kMemory && node_->data().logged()) kind = stored.value_or(*kind);
  if (storage::Flows* const flows = node_->data().flows(); flows != nullptr && MayLoseAof(kind)) flows->KeepLogs();
  id_->Load(options, *kind, node_->data().report().restored);
  ConfirmUnsynced(id_->may_confirm_unsynced());
}

void CopyKindSwitch::Tend(const role::Role& role, bool takes_part) {
  const bool idle = id_->Poll();
  const std::optional<bus::CopyKind> present = id_->get() != 0 ? std::optional(id_->kind()) : std::nullopt;
  const std::optional<bus::CopyKind> wanted = Wanted(present, takes_part);
  if (MayLoseAof(present) || MayLoseAof(wanted)) {
    TendLogs(role);
  } else {
    emptied_.store(false);
  }
  if (sync_ != nullptr && (sync_->kind != wanted || wanted <= present)) sync_.reset();
  if (!wanted.has_value()) {
    if (!node_->config()->appendonly) id_->Clear();
    return;
  }
  // A data set that is being built aside has no place for the ID yet.
  if (!idle || (wanted != bus::CopyKind::kMemory && node_->data().aside())) return;
  if (sync_ == nullptr) ConfirmUnsynced(id_->may_confirm_unsynced());
  // A failed move to kDisk may have changed the files, although the kind has stayed.
  if (wanted == present && (wanted == bus::CopyKind::kDisk || id_->may_confirm_unsynced())) return;
  if (present.has_value() && wanted > present && (sync_ == nullptr || !IsSynced())) {
    if (sync_ == nullptr) BeginSync(*wanted);
    return;
  }
  if (wanted == bus::CopyKind::kDisk) ConfirmUnsynced(false);
  id_->MoveTo(node_->data_control().Options(*node_->config()), *wanted);
}

// A node without an AOF otherwise has no logs until a replica connects.
void CopyKindSwitch::TendLogs(const role::Role& role) {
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

void CopyKindSwitch::ConfirmUnsynced(bool yes) {
  if (node_->shards().copies().SetConfirmsApplied(yes)) node_->commit_signals().ReviewCommitPoint();
}

void CopyKindSwitch::BeginSync(bus::CopyKind kind) {
  if (kind == bus::CopyKind::kDisk) ConfirmUnsynced(false);
  sync_ = std::make_shared<Sync>(Sync{kind, std::vector<storage::Lsn>(node_->shard_count())});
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

bool CopyKindSwitch::IsSynced() const {
  const auto synced = [this](const ShardHost* host) {
    const storage::Log* const log = host->current_log();
    return log != nullptr && log->durable() >= std::min(sync_->ends[host->index], host->end());  // it may be truncated
  };
  return sync_->asked && copy_->CheckComplete().ok() && std::ranges::all_of(node_->shards().hosts(), synced);
}

}  // namespace skein::node
