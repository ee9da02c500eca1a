// What a data set adds to replication's work: its logs, with files or in memory, and threads for what waits.
#ifndef SKEIN_STORAGE_DATA_SET_FLOWS_H_
#define SKEIN_STORAGE_DATA_SET_FLOWS_H_

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/data_set.h"
#include "storage/follow/flows.h"
#include "storage/follow/shard_feeder.h"
#include "storage/follow/worker_threads.h"
#include "storage/log/memory_log.h"
#include "storage/log_switch.h"
#include "storage/save/saver_impl.h"

namespace skein::storage {

class DataSetFlows final : public Flows {
 public:
  // `logs` outlives this.
  DataSetFlows(const DataSetOptions& options, LogSwitch* logs)
      : options_(options), switch_(logs), memory_(logs->memory_logs()) {}
  ~DataSetFlows() override;  // End

  // `saver` outlives End.
  void Begin(SaverImpl* saver, uint32_t shards, DataSet::RunOnShard run_on_shard);
  // Cancels what is under way and waits for it, while the shards' threads still run. Nothing starts from then on.
  void End();

  void StartMemoryLogs(bool follow, Done done) override;
  void KeepLogs() override { switch_->KeepLogs(); }
  void ListReigns(std::vector<Lsn> ends, Done done) override;
  absl::StatusOr<std::unique_ptr<LogCursor>> OpenCursor(uint32_t shard, Lsn from) override;
  std::unique_ptr<SnapshotStream> StreamSnapshot(uint32_t shard, SnapshotStream::OnBegin on_begin) override;
  void SetLostRecordsAside(uint32_t shard, Lsn from, Lsn to, LostDone done) override;
  bool Rewind(Shard* shard, Lsn lsn) override;
  absl::Status CutTo(Shard* shard, Lsn lsn, Done done) override;
  void SetReplicated(uint32_t shard, std::optional<Lsn> durable) override;
  Lsn AwaitedOfReplica(uint32_t shard) const override;
  bool switching() const override { return switch_->switching(); }
  absl::Status Discard(Shard* shard) override;
  void Install(const std::vector<std::shared_ptr<StagedLoad>>& staged, InstallCallbacks callbacks) override;

 private:
  // Cancels what fills the shard now, and returns the feeder for what does next.
  std::shared_ptr<ShardFeeder> Supersede(uint32_t shard);

  const DataSetOptions options_;
  LogSwitch* const switch_;
  SaverImpl* saver_ = nullptr;
  uint32_t shards_ = 0;
  DataSet::RunOnShard run_on_shard_;
  const std::vector<std::unique_ptr<MemoryLog>>& memory_;  // by shard
  WorkerThreads workers_;

  std::mutex mutex_;
  bool stopping_ = false;
  std::vector<std::weak_ptr<ShardFeeder>> feeders_;  // by shard: the last replacement's
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_DATA_SET_FLOWS_H_
