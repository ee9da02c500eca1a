#include "storage/data_set_flows.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/base/thread.h"
#include "storage/base/wall_clock.h"
#include "storage/folder/layout.h"
#include "storage/follow/snapshot_install.h"

namespace skein::storage {
namespace {

absl::Status BeingSwitched() { return absl::UnavailableError("the AOF is being enabled or disabled"); }

}  // namespace

DataSetFlows::~DataSetFlows() { End(); }

void DataSetFlows::Begin(SaverImpl* saver, uint32_t shards, DataSet::RunOnShard run_on_shard) {
  saver_ = saver;
  shards_ = shards;
  run_on_shard_ = std::move(run_on_shard);
  feeders_.resize(shards);
  // An inherited data set is opened by a running node, for the snapshots that it has staged.
  if (!options_.shards_inherited) RemoveStagedFiles(options_);
  if (switch_->logs() != nullptr) RemoveHalfLostRecords(FileSystemOf(options_), options_.dir);
}

void DataSetFlows::End() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
    for (const std::weak_ptr<ShardFeeder>& weak : feeders_) {
      if (const std::shared_ptr<ShardFeeder> feeder = weak.lock()) feeder->Cancel();
    }
  }
  workers_.Join();
  // A rewrite that waits for a replica waits no more.
  const std::shared_ptr<LogSet> logs = switch_->logs();
  for (uint32_t i = 0; i < shards_ && logs != nullptr; ++i) logs->SetReplicated(i, std::nullopt);
}

std::shared_ptr<ShardFeeder> DataSetFlows::Supersede(uint32_t shard) {
  auto feeder = std::make_shared<ShardFeeder>(shard, run_on_shard_);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (const std::shared_ptr<ShardFeeder> before = std::exchange(feeders_[shard], feeder).lock()) before->Cancel();
  if (stopping_) feeder->Cancel();
  return feeder;
}

void DataSetFlows::StartMemoryLogs(bool follow, Done done) {
  if (switch_->logs() != nullptr) return done(absl::OkStatus());
  const auto left = std::make_shared<std::atomic<uint32_t>>(shards_);
  const auto all_done = std::make_shared<Done>(std::move(done));
  for (uint32_t i = 0; i < shards_; ++i) {
    run_on_shard_(i, [log = memory_[i].get(), last = switch_->EndOfLast(i), follow, left, all_done](Shard& shard) {
      if (shard.log() == nullptr && !shard.loading()) {
        log->Restart(std::max(log->end(), last), {});
        log->set_follows(follow);
        if (!follow) log->BeginReign(0, WallClock());
        shard.effect_log().set_log(log);
      }
      if (left->fetch_sub(1) == 1) (*all_done)(absl::OkStatus());
    });
  }
}

void DataSetFlows::ListReigns(std::vector<Lsn> ends, Done done) {
  const std::shared_ptr<LogSet> logs = switch_->logs();
  if (logs == nullptr || (switching() && logs->aside())) return done(absl::OkStatus());
  const auto shared = std::make_shared<Done>(std::move(done));
  const auto list = [logs, ends = std::move(ends), shared] { (*shared)(logs->ListReigns(ends)); };
  const absl::Status begun = workers_.Run(shards_, "promote", list);
  if (IsThreadFailure(begun)) {
    // Blocking the caller for a few syncs does less harm than leaving the shard without a primary.
    LOG(WARNING) << begun.message() << "; clients wait while the logs are synced";
    return list();
  }
  if (!begun.ok()) (*shared)(begun);
}

absl::StatusOr<std::unique_ptr<LogCursor>> DataSetFlows::OpenCursor(uint32_t shard, Lsn from) {
  const std::shared_ptr<LogSet> logs = switch_->logs();
  if (logs == nullptr) return absl::NotFoundError("there are no files: appendonly is no");
  if (switching() && logs->aside()) return absl::NotFoundError("the AOF is still being created");
  return LogCursor::Open(logs, shard, from);
}

std::unique_ptr<SnapshotStream> DataSetFlows::StreamSnapshot(uint32_t shard, SnapshotStream::OnBegin on_begin) {
  SnapshotStream::Env env;
  env.shard = shard;
  env.shards = shards_;
  env.run_on_shard = run_on_shard_;
  env.save = saver_->options();
  if (options_.on_progress) env.on_room = [on_progress = options_.on_progress, shard] { on_progress(shard); };
  env.on_begin = std::move(on_begin);
  return std::make_unique<SnapshotStream>(std::move(env));
}

absl::Status DataSetFlows::Discard(Shard* shard) {
  if (switching()) return BeingSwitched();
  Supersede(shard->index());
  DetachAndEmpty(*shard, switch_->logs().get());
  return absl::OkStatus();
}

void DataSetFlows::Install(const std::vector<std::shared_ptr<StagedLoad>>& staged, InstallCallbacks callbacks) {
  std::vector<SnapshotInstall::Part> parts;
  parts.reserve(staged.size());
  for (const std::shared_ptr<StagedLoad>& load : staged) {
    CHECK_EQ(load->head().shard_count, shards_);
    parts.push_back({load, Supersede(load->shard()), memory_[load->shard()].get()});
  }
  const std::shared_ptr<LogSet> logs = switch_->logs();
  const auto check_logs = [this, logs] {
    return switching() || switch_->logs() != logs ? BeingSwitched() : absl::OkStatus();
  };
  const Done done = callbacks.done;
  auto install = std::make_shared<SnapshotInstall>(std::move(parts), logs, check_logs, std::move(callbacks));
  const absl::Status begun = workers_.Run(shards_, "sync-load", [install = std::move(install)] { install->Run(); });
  if (!begun.ok()) done(begun);
}

// ---- A loser's end -------------------------------------------------------------------------------------------------

bool DataSetFlows::Rewind(Shard* shard, Lsn lsn) {
  MemoryLog* const log = memory_[shard->index()].get();
  return !switching() && shard->log() == log && log->Rewind(lsn);
}

void DataSetFlows::SetLostRecordsAside(uint32_t shard, Lsn from, Lsn to, LostDone done) {
  const std::shared_ptr<LogSet> logs = switch_->logs();
  if (logs == nullptr) {
    LostRecords lost{.shard = shard, .from = from, .to = to, .bytes = to - from, .bytes_gone = to - from, .path = {}};
    return done(std::move(lost));
  }
  const auto shared = std::make_shared<LostDone>(std::move(done));
  const absl::Status begun = workers_.Run(shards_, "lost-records", [logs, shared, shard, from, to, dir = options_.dir] {
    (*shared)(storage::SetLostRecordsAside(logs, dir, shard, from, to));
  });
  if (!begun.ok()) (*shared)(begun);
}

absl::Status DataSetFlows::CutTo(Shard* shard, Lsn lsn, Done done) {
  if (switching()) return BeingSwitched();
  const uint32_t index = shard->index();
  const std::shared_ptr<LogSet> logs = switch_->logs();
  if (logs == nullptr || shard->log() != &logs->log(index)) {
    return absl::NotFoundError("shard " + std::to_string(index) + " has no files to truncate");
  }
  if (absl::Status status = logs->CanCut(index, lsn); !status.ok()) return status;
  Thread thread;
  if (absl::Status status = thread.Reserve("log-truncate"); !status.ok()) return status;
  const std::shared_ptr<ShardFeeder> feeder = Supersede(index);
  DetachAndEmpty(*shard, logs.get());
  const auto shared = std::make_shared<Done>(std::move(done));
  const auto end = [run = run_on_shard_, index, logs, feeder, shared](const absl::Status& status) {
    run(index, [=](Shard& s) {
      if (feeder->cancelled()) return;
      if (status.ok()) GiveLog(s, &logs->log(index));
      (*shared)(status);
    });
  };
  const absl::Status begun = workers_.Run(shards_, std::move(thread), [logs, index, lsn, feeder, end] {
    FeedingSink sink(feeder);
    absl::Status status = logs->Cut(index, lsn, &sink);
    if (status.ok()) status = feeder->Await();
    if (!status.ok()) LOG(ERROR) << "shard " << index << ": could not be truncated at LSN " << lsn << ": " << status;
    end(status);
  });
  if (!begun.ok()) end(begun);
  return absl::OkStatus();
}

void DataSetFlows::SetReplicated(uint32_t shard, std::optional<Lsn> durable) {
  const std::shared_ptr<LogSet> logs = switch_->logs();
  if (logs != nullptr) logs->SetReplicated(shard, durable);
}

Lsn DataSetFlows::AwaitedOfReplica(uint32_t shard) const {
  const std::shared_ptr<LogSet> logs = switch_->logs();
  return logs == nullptr ? 0 : logs->awaited_of_replica(shard);
}

}  // namespace skein::storage
