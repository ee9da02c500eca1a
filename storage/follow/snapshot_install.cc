#include "storage/follow/snapshot_install.h"

#include <utility>

#include "storage/base/kill_point.h"
#include "storage/folder/recovery.h"

namespace skein::storage {

SnapshotInstall::SnapshotInstall(std::vector<Part> parts, std::shared_ptr<LogSet> logs,
                                 std::function<absl::Status()> check_logs, Flows::InstallCallbacks callbacks)
    : parts_(std::move(parts)),
      logs_(std::move(logs)),
      check_logs_(std::move(check_logs)),
      callbacks_(std::move(callbacks)) {}

void SnapshotInstall::Run() {
  if (callbacks_.before) callbacks_.before();
  const absl::Status status = Replace();
  callbacks_.done(status);
  if (status.ok() && logs_ != nullptr) logs_->RemoveSupersededFiles();
}

absl::Status SnapshotInstall::Replace() {
  using Self = SnapshotInstall;
  // With nothing to wait for, clients never see the shard loading.
  if (logs_ == nullptr && parts_.size() == 1 && parts_.front().staged->in_memory()) {
    return OnShards({&Self::Suspend, &Self::Exchange, &Self::Serve});
  }
  absl::Status status = OnShards({&Self::Suspend});
  KillPoint("reload.detached");
  bool intact = true;
  if (status.ok() && logs_ != nullptr) status = ReplaceFiles(&intact);
  if (!status.ok()) {
    if (intact) status.Update(OnShards({&Self::Restore}));
    return status;
  }
  if (status = OnShards({&Self::Exchange}); !status.ok()) return status;
  KillPoint("reload.emptied");
  if (status = LoadFiles(); !status.ok()) return status;
  KillPoint("reload.loaded");
  return OnShards({&Self::Serve});
}

absl::Status SnapshotInstall::ReplaceFiles(bool* intact) {
  std::vector<LogSet::Replacement> replacements;
  replacements.reserve(parts_.size());
  for (const Part& part : parts_) {
    replacements.push_back(
        {part.staged->head(), [&part](const std::string& path) { return part.staged->SaveAs(path); }});
  }
  return logs_->Replace(replacements, intact);
}

absl::Status SnapshotInstall::LoadFiles() {
  return InParallel(static_cast<uint32_t>(parts_.size()), [this](uint32_t i) {
    const Part& part = parts_[i];
    if (part.staged->in_memory()) return absl::OkStatus();
    FeedingSink sink(part.feeder);
    absl::Status status = part.staged->LoadInto(&sink);
    status.Update(part.feeder->Await());
    return status;
  });
}

absl::Status SnapshotInstall::OnShards(const std::vector<Step>& steps) {
  absl::Status result;
  for (Part& part : parts_) {
    result.Update(part.feeder->Post([self = shared_from_this(), &part, steps](Shard& shard) {
      for (const Step step : steps) {
        if (absl::Status status = (self.get()->*step)(part, shard); !status.ok()) return status;
      }
      return absl::OkStatus();
    }));
  }
  for (const Part& part : parts_) result.Update(part.feeder->Await());
  return result;
}

absl::Status SnapshotInstall::Suspend(Part& part, Shard& shard) {
  if (absl::Status status = check_logs_(); !status.ok()) return status;
  part.suspended = !shard.loading();
  part.old_log = shard.log();
  DetachLog(shard, logs_.get());
  if (callbacks_.changed) callbacks_.changed(shard, /*replaced=*/false);
  return absl::OkStatus();
}

absl::Status SnapshotInstall::Restore(Part& part, Shard& shard) {
  if (!part.suspended) return absl::OkStatus();
  if (logs_ != nullptr) logs_->CancelReplace(shard.index());
  shard.effect_log().set_log(part.old_log);
  shard.set_loading(false);
  if (callbacks_.changed) callbacks_.changed(shard, /*replaced=*/false);
  return absl::OkStatus();
}

absl::Status SnapshotInstall::Exchange(Part& part, Shard& shard) {
  DetachAndEmpty(shard, /*logs=*/nullptr);
  if (part.staged->in_memory()) part.staged->MoveInto(shard);
  return absl::OkStatus();
}

absl::Status SnapshotInstall::Serve(Part& part, Shard& shard) {
  const BaseHead& head = part.staged->head();
  if (logs_ == nullptr) {
    part.memory->Restart(head.lsn, head.history);
    part.memory->set_dependencies(head.dependencies);
  }
  GiveLog(shard, logs_ == nullptr ? static_cast<Log*>(part.memory) : &logs_->log(shard.index()));
  if (callbacks_.changed) callbacks_.changed(shard, /*replaced=*/true);
  return absl::OkStatus();
}

}  // namespace skein::storage
