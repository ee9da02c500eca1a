// Replaces shards of a data set by staged snapshots, all or none.
//
// The shards stop serving and, with an AOF, one change of the manifest lists all new bases. A failure or crash before
// that leaves the old data. Only then are the old keys dropped and the new ones loaded. If that fails, the shards stay
// incomplete (Shard::loading) until the next installation or start.
#ifndef SKEIN_STORAGE_FOLLOW_SNAPSHOT_INSTALL_H_
#define SKEIN_STORAGE_FOLLOW_SNAPSHOT_INSTALL_H_

#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "storage/folder/log_set.h"
#include "storage/follow/flows.h"
#include "storage/follow/shard_feeder.h"
#include "storage/follow/staged_load.h"
#include "storage/log/memory_log.h"

namespace skein::storage {

class SnapshotInstall : public std::enable_shared_from_this<SnapshotInstall> {
 public:
  struct Part {
    std::shared_ptr<StagedLoad> staged;
    std::shared_ptr<ShardFeeder> feeder;  // cancelling it ends the installation
    MemoryLog* memory = nullptr;          // the shard's next log, if there is no AOF
    bool suspended = false;               // the shard was complete, and has detached `old_log`
    Log* old_log = nullptr;
  };
  // `logs` is null without an AOF. `check_logs`, on a shard's thread, fails if the AOF has been switched since.
  SnapshotInstall(std::vector<Part> parts, std::shared_ptr<LogSet> logs, std::function<absl::Status()> check_logs,
                  Flows::InstallCallbacks callbacks);

  // On a thread that may wait.
  void Run();

 private:
  using Step = absl::Status (SnapshotInstall::*)(Part& part, Shard& shard);

  absl::Status Replace();
  // `intact`: whether the old files are known to be still current.
  absl::Status ReplaceFiles(bool* intact);
  absl::Status LoadFiles();
  // Runs the steps in one visit to each shard's thread, and waits for all shards.
  absl::Status OnShards(const std::vector<Step>& steps);

  absl::Status Suspend(Part& part, Shard& shard);
  absl::Status Restore(Part& part, Shard& shard);
  absl::Status Exchange(Part& part, Shard& shard);
  absl::Status Serve(Part& part, Shard& shard);

  std::vector<Part> parts_;
  const std::shared_ptr<LogSet> logs_;
  const std::function<absl::Status()> check_logs_;
  const Flows::InstallCallbacks callbacks_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_SNAPSHOT_INSTALL_H_
