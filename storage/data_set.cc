#include "storage/data_set.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "storage/base/background_free.h"
#include "storage/base/file.h"
#include "storage/base/runbook.h"
#include "storage/data_set_flows.h"
#include "storage/data_set_saver.h"
#include "storage/folder/flip.h"
#include "storage/folder/key_use_file.h"
#include "storage/folder/known_snapshots.h"
#include "storage/folder/layout.h"
#include "storage/folder/log_set.h"
#include "storage/folder/manifest.h"
#include "storage/folder/ownership.h"
#include "storage/folder/recovery.h"
#include "storage/folder/unit_recovery.h"
#include "storage/import/import.h"
#include "storage/log_switch.h"
#include "storage/offline/reshard.h"
#include "storage/reload.h"
#include "storage/settle.h"
#include "storage/shard/eviction.h"

namespace skein::storage {
namespace {

// Fails if a recovered key is in a database that clients could not select.
absl::Status CheckUsedDatabases(const DataSetOptions& options, const std::vector<std::unique_ptr<Shard>>& shards) {
  const auto has_whole = [](const auto& shard) { return shard->HasWholeDatabase(); };
  if (options.cluster_databases == 0 && std::ranges::any_of(shards, has_whole)) {
    return absl::FailedPreconditionError(
        AppendDir(options) +
        ": the data has a whole database, which only a sharded cluster serves: write an RDB file with skein-aof "
        "export, and start from that file in an empty directory" +
        SeeRunbook("back-to-redis"));
  }
  for (uint32_t db = shards.front()->databases(); db-- > 0;) {
    if (std::ranges::all_of(shards, [db](const auto& shard) { return shard->KeyCount(db) == 0; })) continue;
    const absl::Status status = CheckImportDatabase(options, db);
    if (status.ok()) break;
    return absl::FailedPreconditionError(AppendDir(options) + ": " + std::string(status.message()) +
                                         SeeRunbook("shard-count"));
  }
  return absl::OkStatus();
}

class DataSetImpl : public DataSet {
 public:
  // `logs` may be null.
  DataSetImpl(const DataSetOptions& options, std::unique_ptr<LogSet> logs)
      : options_(options),
        switch_(options, std::move(logs)),
        flows_(options, &switch_),
        saver_(options, [this](const Shard& shard) { return switch_.PlaceOf(shard); }) {
    const std::shared_ptr<LogSet> now = switch_.logs();
    ShardOptions shard_options;
    shard_options.count = now != nullptr ? now->shard_count() : options.shards;
    shard_options.databases = options.databases;
    shard_options.limits = options.limits;
    shard_options.background_free = &background_free_;
    for (uint32_t i = 0; i < shard_options.count; ++i) {
      shard_options.index = i;
      Log* const log = now != nullptr && !options.shards_inherited ? &now->log(i) : nullptr;
      shards_.push_back(std::make_unique<Shard>(shard_options, log));
      shards_.back()->access().set_rule(options.access_rule);
      shards_.back()->set_loading(options.shards_inherited);
      if (options.shards_inherited) shards_.back()->expiration().set_enabled(false);
    }
    report_.shards.resize(shard_options.count);
  }

  ~DataSetImpl() override { EndServing(); }

  // Must succeed before BeginServing.
  absl::Status ReserveThreads() { return saver_.ReserveThread(); }

  // Reads the logs. Unless they are the newest data here, they are left as they were.
  absl::StatusOr<Verdict> Recover() {
    std::vector<ShardSink> sinks = SinksOf(shards_);
    const std::shared_ptr<LogSet> logs = switch_.logs();
    absl::StatusOr<Verdict> verdict = Verdict{};
    const auto accept = [&](const Manifest& manifest, const std::vector<ShardRecovery>& found) {
      const FoundLog log = FoundIn(manifest, found);
      verdict = Weigh(options_, log, &shards_);
      if (!verdict.ok()) return verdict.status();
      if (verdict->newest != Newest::kLog) return absl::CancelledError("there is newer data");
      if (absl::Status status = CheckUsedDatabases(options_, shards_); !status.ok()) return status;
      if (manifest.off != 0 && !log.untouched) SayWhenItEnded(manifest.off);
      return absl::OkStatus();
    };
    const absl::Status recovered = logs->Recover([&](uint32_t i) { return &sinks[i]; }, accept);
    if (!recovered.ok()) return verdict.ok() && verdict->newest != Newest::kLog ? verdict : recovered;
    for (const std::unique_ptr<Shard>& shard : shards_) shard->expiration().set_enabled(!options_.follow);
    report_ = logs->report();
    ForEachShardInParallel([this](Shard& shard) {
      LoadKeyUse(FileSystemOf(options_), AppendDir(options_), &shard, report_.shards[shard.index()].end);
    });
    for (uint32_t i = 0; i < shard_count(); ++i) {
      const RecoveryReport::PerShard& found = report_.shards[i];
      LOG(INFO) << "shard " << i << ": loaded " << found.keys << " keys of a base, replayed " << found.records
                << " records, " << found.bytes << " bytes, up to LSN " << found.end;
    }
    // ops/bench reads this line.
    LOG(INFO) << "data set loaded in " << report_.seconds << " seconds";
    return verdict;
  }
  // With appendonly no: what the logs held is the data, which goes on without them.
  absl::Status EndLogs() { return switch_.EndBeforeServing(AllShards()); }

  // Without logs: what the RDB file holds, if there is one. Replication continues from `positions`, if there are any.
  absl::Status LoadRdb(const DataSetOptions& options, const std::vector<LogPosition>& positions) {
    const std::string path = JoinPath(options.dir, options.save.rdb_name);
    const auto started = std::chrono::steady_clock::now();
    report_.restored = !positions.empty();
    // A position stands for the whole file. Expired keys stay until the primary logs their deletion.
    const absl::StatusOr<ImportReport> report =
        report_.restored ? ReadRdbFile(options, path, /*now=*/0, shards_) : ReadRdbIfThere(options, path, shards_);
    if (!report.ok()) return report.status();
    for (size_t i = 0; i < positions.size(); ++i) switch_.Resume(shards_[i].get(), positions[i]);
    for (const std::unique_ptr<Shard>& shard : shards_) shard->expiration().set_enabled(!options_.follow);
    report_.seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - started).count();
    report_.rdb_keys = report->keys;
    report_.rdb_expired = report->expired;
    if (report->keys + report->expired > 0) {
      LOG(INFO) << path << ": loaded " << report->keys << " keys; " << report->expired << " had expired";
      LOG(INFO) << "data set loaded in " << report_.seconds << " seconds";
    }
    return absl::OkStatus();
  }

  static absl::StatusOr<ImportReport> ReadRdbIfThere(const DataSetOptions& options, const std::string& path,
                                                     const std::vector<std::unique_ptr<Shard>>& shards) {
    if (options.save.rdb_name.empty()) return ImportReport();
    const absl::StatusOr<bool> there = FileSystemOf(options)->Exists(path);
    if (!there.ok()) return there.status();
    if (!*there) return ImportReport();
    return ReadRdbFile(options, path, WallClock(), shards);
  }

  uint32_t shard_count() const override { return static_cast<uint32_t>(shards_.size()); }
  uint32_t databases() const override { return options_.databases; }
  bool aside() const override {
    const std::shared_ptr<LogSet> logs = switch_.logs();
    return logs != nullptr && logs->aside();
  }
  std::shared_ptr<FileLock> lock() const override {
    const std::shared_ptr<LogSet> logs = switch_.logs();
    return logs != nullptr ? logs->lock() : nullptr;
  }
  Shard& shard(uint32_t i) override { return *shards_[i]; }
  const RecoveryReport& report() const override { return report_; }
  void GoOnFrom(DataSet& before) override {
    if (before.saver() != nullptr) saver_.GoOnFrom(before.saver()->status());
    {
      const std::lock_guard lock(stats_mutex_);
      stats_before_ = before.stats();
    }
    for (uint32_t i = 0; i < before.shard_count(); ++i) {
      shards_[0]->expiration().AddStats(before.shard(i).expiration().stats());
      shards_[0]->eviction().AddStats(before.shard(i).eviction());
    }
  }
  void BeginServing(RunOnShard run_on_shard) override {
    saver_.Begin(AllShards(), run_on_shard, switch_.saver_logs());
    flows_.Begin(saver_.impl(), shard_count(), run_on_shard);
    switch_.Begin(saver_.impl(), std::move(run_on_shard));
  }
  void EndServing() override {
    flows_.End();
    saver_.End();
    switch_.End();
  }
  Flows* flows() override { return saver_.saver() == nullptr ? nullptr : &flows_; }
  Saver* saver() override { return saver_.saver(); }
  absl::Status SaveNow() override { return saver_.SaveNow(AllShards()); }
  absl::StatusOr<std::vector<std::unique_ptr<Shard>>> ReadBack(Source source, const ValueLimits& limits) override;
  void TurnOn(AppendFsync fsync, SwitchCallbacks callbacks) override { switch_.TurnOn(fsync, std::move(callbacks)); }
  void TurnOff(Done done) override { switch_.TurnOff(std::move(done)); }
  bool logged() const override { return switch_.logged(); }
  Stats stats() const override {
    const std::shared_ptr<LogSet> logs = switch_.logs();
    Stats stats = logs != nullptr ? logs->stats() : Stats();
    const std::lock_guard lock(stats_mutex_);
    stats.delayed_fsync += stats_before_.delayed_fsync;
    stats.write_errors += stats_before_.write_errors;
    stats.fsync_errors += stats_before_.fsync_errors;
    stats.fsyncs += stats_before_.fsyncs;
    stats.writes += stats_before_.writes;
    if (stats.last_error.empty()) stats.last_error = stats_before_.last_error;
    return stats;
  }
  void ResetStats() override {
    {
      const std::lock_guard lock(stats_mutex_);
      stats_before_.delayed_fsync = 0;
    }
    if (saver_.saver() != nullptr) saver_.saver()->ResetCounts();
    if (const std::shared_ptr<LogSet> logs = switch_.logs(); logs != nullptr) logs->ResetDelayed();
  }
  absl::Status Close() override {
    const std::shared_ptr<LogSet> logs = switch_.logs();
    return logs != nullptr ? logs->Close() : absl::OkStatus();
  }
  absl::Status CloseForShutdown() override {
    const std::shared_ptr<FileLock> folder = lock();  // Close would release it
    if (absl::Status status = Close(); !status.ok() || folder == nullptr || !logged() || aside()) return status;
    Lsn sum_of_ends = 0;
    for (const std::unique_ptr<Shard>& shard : shards_)
      sum_of_ends += shard->log() == nullptr ? 0 : shard->log()->end();
    const absl::Status noted = KnownSnapshots(options_).NoteStop(sum_of_ends);
    LOG_IF(WARNING, !noted.ok()) << "cannot record the clean stop: " << noted.message();
    const auto deadline = std::chrono::steady_clock::now() + kKeyUseSaveTime;
    ForEachShardInParallel([&](Shard& shard) {
      if (shard.log() != nullptr)
        SaveKeyUse(FileSystemOf(options_), AppendDir(options_), shard, shard.log()->end(), deadline);
    });
    return absl::OkStatus();
  }

 private:
  static constexpr std::chrono::seconds kKeyUseSaveTime{5};

  void ForEachShardInParallel(absl::FunctionRef<void(Shard&)> fn) {
    const auto one = [&](uint32_t i) {
      fn(*shards_[i]);
      return absl::OkStatus();
    };
    InParallel(shard_count(), one).IgnoreError();
  }
  void SayWhenItEnded(uint64_t off) const {
    LOG(WARNING) << AppendDir(options_) << ": the AOF was disabled at Unix time " << off / 1000
                 << ", and no file contains later writes: loading the AOF" << SeeRunbook("switched-off");
  }
  std::vector<Shard*> AllShards() {
    std::vector<Shard*> all;
    for (const std::unique_ptr<Shard>& shard : shards_) all.push_back(shard.get());
    return all;
  }

  const DataSetOptions options_;
  RecoveryReport report_;
  mutable std::mutex stats_mutex_;
  Stats stats_before_;              // of the data set that this one has replaced
  LogSwitch switch_;                // its logs outlive the shards
  DataSetFlows flows_;              // likewise
  BackgroundFree background_free_;  // likewise: their last jobs run in its destructor
  std::vector<std::unique_ptr<Shard>> shards_;
  DataSetSaver saver_;  // ends before the shards and logs go
};

absl::StatusOr<std::vector<std::unique_ptr<Shard>>> DataSetImpl::ReadBack(Source source, const ValueLimits& limits) {
  const auto busy = [](const auto& shard) {
    return shard->snapshots().running() || shard->migration().running_export() != nullptr;
  };
  if (switch_.switching() || saver()->status().running != SaveStatus::Kind::kNone ||
      std::ranges::any_of(shards_, busy)) {
    return absl::UnavailableError("a save, rewrite, synchronization or slot migration is in progress");
  }
  if (std::ranges::any_of(shards_, &Shard::loading)) {
    return absl::FailedPreconditionError("the data is being replaced by a full synchronization");
  }
  if (source == Source::kLogs && !logged()) {
    return absl::FailedPreconditionError("appendonly is no: there is no append-only file to load");
  }
  DataSetOptions options = options_;
  options.progress = nullptr;
  options.limits = limits;
  options.save = saver_.impl()->options();
  std::vector<std::unique_ptr<Shard>> read = ScratchShards(options, shard_count());
  absl::Status status;
  if (source == Source::kRdbAfterSave) status = saver_.impl()->SaveHere(AllShards());
  if (source == Source::kLogs) {
    status = ReplayLogs(options, switch_.logs().get(), AllShards(), read);
  } else if (status.ok()) {
    const std::string& dir = options.save.rdb_dir.empty() ? options.dir : options.save.rdb_dir;
    status = ReadRdbFile(options, JoinPath(dir, options.save.rdb_name), /*now=*/0, read).status();
  }
  if (!status.ok()) return status;
  return read;
}

absl::Status CheckOptions(const DataSetOptions& options) {
  if (options.shards == 0 || options.shards > kMaxShards) {
    return absl::FailedPreconditionError("storage-shards must be 1 to " + std::to_string(kMaxShards));
  }
  return absl::OkStatus();
}

absl::Status CheckWithoutLogs(const DataSetOptions& options) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  const std::vector<std::unique_ptr<Shard>> shards = ScratchShards(options, options.shards);
  const std::string path = JoinPath(options.dir, options.save.rdb_name);
  return DataSetImpl::ReadRdbIfThere(options, path, shards).status();
}

// Reads the data set in `dir`, as its manifest says, into shards that are thrown away, or the RDB file if that is
// newer.
absl::Status CheckFolder(const DataSetOptions& configured, const std::string& dir) {
  DataSetOptions options = configured;
  absl::StatusOr<std::optional<Manifest>> manifest = ReadManifest(dir, options);
  if (!manifest.ok()) return manifest.status();
  if (!manifest->has_value()) return options.append_only ? absl::OkStatus() : CheckWithoutLogs(options);
  absl::StatusOr<Verdict> verdict = Weigh(options, FoundIn(**manifest), nullptr);
  if (!verdict.ok()) return verdict.status();
  if (verdict->newest == Newest::kDump) return CheckWithoutLogs(options);
  manifest = LoadManifestFrom(dir, ToleratingLayout(options));
  if (!manifest.ok()) return manifest.status();
  options.databases = std::max(options.databases, (*manifest)->databases);
  const auto count = static_cast<uint32_t>((*manifest)->shards.size());
  std::vector<std::unique_ptr<Shard>> shards = ScratchShards(options, count);
  std::vector<ShardSink> sinks = SinksOf(shards);
  const absl::StatusOr<std::vector<ShardRecovery>> found =
      RecoverShards(FileSystemOf(options), dir, **manifest, [&](uint32_t i) { return &sinks[i]; });
  if (!found.ok()) return found.status();
  for (const ShardRecovery& log : *found) {
    if (absl::Status status = TornTailMayGo(log, options.load_truncated); !status.ok()) return status;
    if (absl::Status status = CheckAppendable(FileSystemOf(options), log); !status.ok()) return status;
  }
  verdict = Weigh(options, FoundIn(**manifest, *found), &shards);
  if (!verdict.ok()) return verdict.status();
  if (verdict->newest == Newest::kLog)
    return CheckUsedDatabases(
        options.aof_implied && (*manifest)->chosen != Manifest::Chosen::kInherited ? configured : options, shards);
  shards.clear();
  return CheckWithoutLogs(options);
}

// Gives an implied AOF the storage shards and databases of the options.
absl::Status ConvertLayout(const DataSetOptions& options) {
  const absl::StatusOr<ReshardReport> report =
      Reshard({.place = {.dir = options.dir, .append_dir = options.append_dir, .fs = options.fs},
               .to = options.shards,
               .databases = options.databases,
               .check = [&options](const auto& shards) { return CheckUsedDatabases(options, shards); }});
  if (!report.ok()) return report.status();
  LOG(WARNING) << AppendDir(options) << ": converted to " << options.shards << " storage shards and "
               << options.databases << " databases. The previous files are kept as " << report->kept
               << ", which you can delete if it is not needed";
  return KnownSnapshots(options).Adopt(/*create=*/true);
}

absl::StatusOr<std::unique_ptr<DataSet>> OpenWithoutLogs(DataSetOptions options,
                                                         const std::vector<std::string>& older) {
  const std::vector<LogPosition> positions = UsablePositions(options);
  if (!positions.empty()) options.shards = static_cast<uint32_t>(positions.size());
  auto set = std::make_unique<DataSetImpl>(options, nullptr);
  if (absl::Status status = set->ReserveThreads(); !status.ok()) return status;
  if (absl::Status status = set->LoadRdb(options, positions); !status.ok()) return status;
  if (absl::Status status = KnownSnapshots(options).Adopt(options.aof_implied); !status.ok()) return status;
  if (older.empty()) return set;
  const absl::StatusOr<std::unique_ptr<FileLock>> lock = LockFolder(options);
  if (!lock.ok()) return lock.status();
  for (const std::string& name : older) {
    if (absl::Status status = KeepOlder(options, name, options.save.rdb_name); !status.ok()) return status;
  }
  return set;
}

}  // namespace

absl::StatusOr<std::unique_ptr<DataSet>> DataSet::Open(const DataSetOptions& options) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  absl::StatusOr<Ready> ready = MakeReady(options);
  // When the RDB file turns out to be newer than the logs, nothing stands beside it the next time.
  constexpr int kRounds = 3;
  for (int round = 0; round < kRounds; ++round) {
    if (!ready.ok()) return ready.status();
    if (!ready->logs) return OpenWithoutLogs(options, ready->older);
    // An AOF with another layout is converted only once it is known to be the newest data.
    const bool converts = options.aof_implied && !LoadManifest(options).ok();
    DataSetOptions found = converts ? ToleratingLayout(options) : options;
    absl::StatusOr<std::unique_ptr<LogSet>> logs = LogSet::Open(found);
    if (!logs.ok()) return logs.status();
    found.databases = (*logs)->databases();
    auto set = std::make_unique<DataSetImpl>(found, *std::move(logs));
    if (absl::Status status = set->ReserveThreads(); !status.ok()) return status;
    const absl::StatusOr<Verdict> verdict = set->Recover();
    if (!verdict.ok()) return verdict.status();
    if (verdict->newest == Newest::kLog) {
      absl::Status status;
      if (!verdict->dump_in_log) status = KeepOlder(options, options.save.rdb_name, options.append_dir);
      if (status.ok()) status = KnownSnapshots(options).Adopt(/*create=*/options.append_only);
      if (status.ok() && !options.append_only) status = set->EndLogs();
      if (!status.ok()) return status;
      if (!converts) return set;
      set.reset();
      if (status = ConvertLayout(options); !status.ok()) return status;
      continue;
    }
    set.reset();
    const absl::StatusOr<std::unique_ptr<FileLock>> lock = LockFolder(options);
    if (!lock.ok()) return lock.status();
    ready = TakeDump(options, *verdict);
  }
  return absl::InternalError(options.dir + ": its files changed while they were being read");
}

absl::StatusOr<std::unique_ptr<DataSet>> DataSet::OpenInherited(const DataSetOptions& options,
                                                                std::shared_ptr<FileLock> lock) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  absl::StatusOr<std::unique_ptr<LogSet>> logs = std::unique_ptr<LogSet>();
  if (options.append_only) logs = LogSet::OpenInherited(options, std::move(lock));
  if (!logs.ok()) return logs.status();
  auto set = std::make_unique<DataSetImpl>(options, *std::move(logs));
  if (absl::Status status = set->ReserveThreads(); !status.ok()) return status;
  return set;
}

absl::Status DataSet::Check(const DataSetOptions& options) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  if (!options.append_only) {
    const absl::StatusOr<bool> logs = HoldsLogs(options);
    if (!logs.ok()) return logs.status();
    if (!*logs) return CheckWithoutLogs(options);
  }
  if (absl::Status status = CheckPlace(options); !status.ok()) return status;
  if (absl::Status status = CheckLock(options); !status.ok()) return status;
  if (absl::Status status = CheckAofOwner(options); !status.ok()) return status;
  const absl::StatusOr<std::optional<std::vector<Move>>> pending =
      PendingFlip(FileSystemOf(options), options.dir, options.append_dir);
  if (!pending.ok()) return pending.status();
  if (pending->has_value()) {
    DataSetOptions flipped = options;
    for (const Move& move : **pending) {
      if (move.from == options.save.rdb_name) flipped.save.rdb_name.clear();
    }
    return CheckFolder(flipped, AppendDir(options) + ".new");
  }
  const absl::StatusOr<std::optional<ImportSource>> source = FindImport(options);
  if (!source.ok()) return source.status();
  if (!source->has_value()) return CheckFolder(options, AppendDir(options));
  return ReadImport(options, **source, ScratchShards(options, options.shards)).status();
}

}  // namespace skein::storage
