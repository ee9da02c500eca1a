// skein-admin backup.
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdio>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/rdb_files.h"
#include "ops/admin/data/shared_state.h"
#include "ops/admin/data/snapshot.h"
#include "ops/admin/data/target.h"
#include "ops/admin/data/transaction_pause.h"
#include "ops/admin/http/client.h"
#include "ops/admin/store/series.h"
#include "ops/admin/store/stream.h"
#include "storage/base/thread.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr size_t kClusterIdDigits = 12;
constexpr size_t kMaxClusterName = 100;

// Takes snapshots in rounds, until every slot is in one of them.
class Backup {
 public:
  Backup(Primaries* cluster, BackupWriter* writer, Output* output)
      : cluster_(cluster), writer_(writer), output_(output) {}

  absl::StatusOr<BackupManifest> Run(Patience& patience, bool with_shared_state) {
    manifest_.created = ops::TimeText(storage::WallClock());
    if (with_shared_state) RETURN_IF_ERROR(patience.Retry([this] { return AddSharedState(); }));
    // A half-restored cluster would pass for a complete backup, and retention would delete what the restore reads.
    RETURN_IF_ERROR(CheckNoRestore(*cluster_));
    absl::Status status = writer_->Prepare();
    while (status.ok() && !complete_) status = patience.Endure(Attempt());
    if (status.ok()) status = CheckNoRestore(*cluster_);
    const std::vector<std::string> names = FileNames();
    if (!status.ok()) {
      writer_->Discard(names);
      return status;
    }
    RETURN_IF_ERROR(writer_->Commit(names, manifest_.Text()));
    // For the metric. Other servers refuse this option, and the backup is complete in any case.
    cluster_->CallAll({"REPLCONF", "backup-complete", "1"}).IgnoreError();
    return manifest_;
  }

 private:
  struct Job {
    Address node;
    Slots slots;
    std::string name;
    absl::StatusOr<BackupFile> result;
    std::unique_ptr<Connection> connection = nullptr;
  };

  std::vector<std::string> FileNames() const {
    std::vector<std::string> names;
    names.reserve(manifest_.files.size());
    for (const BackupFile& file : manifest_.files) names.push_back(file.name);
    return names;
  }

  void StartAgain() {
    writer_->Discard(FileNames());
    manifest_.files.clear();
    missing_.set();
    slots_saved_ = 0;
  }

  // Transactions across shards are whole only if one round saves all slots.
  absl::Status Attempt() {
    RETURN_IF_ERROR(cluster_->Refresh());
    RETURN_IF_ERROR(cluster_->wiped());
    ASSIGN_OR_RETURN(const bool has_transactions, HasSpanningTransactions(*cluster_));
    // The first transaction may run between two snapshots, so this question also follows the last round.
    complete_ = !has_transactions && missing_.none();
    if (!has_transactions) return complete_ ? absl::OkStatus() : Round(/*at_once=*/false);
    StartAgain();
    if (cluster_->unsettled().none()) RETURN_IF_ERROR(Round(/*at_once=*/true));
    complete_ = missing_.none();
    if (complete_) return absl::OkStatus();
    return absl::UnavailableError(
        "slots are being moved, so transactions across shards would not stay whole; repeat the backup when the "
        "resharding has ended");
  }

  absl::Status PauseAll(std::vector<Job>& jobs) {
    std::vector<Connection*> connections;
    for (Job& job : jobs) {
      ASSIGN_OR_RETURN(job.connection, OpenForSnapshot(job.node, cluster_->links().access()));
      connections.push_back(job.connection.get());
    }
    return PauseTransactions(*cluster_, connections);
  }

  absl::StatusOr<BackupFile> Save(Job& job, const Access& access, bool clustered,
                                  const std::function<void(uint64_t)>& progress) {
    if (job.connection == nullptr) {
      ASSIGN_OR_RETURN(job.connection, OpenForSnapshot(job.node, access));
    }
    return SaveSnapshot(std::move(job.connection), access, clustered, job.slots, *writer_, job.name, progress);
  }

  absl::Status AddSharedState() {
    constexpr uint64_t kRoomForFiles = uint64_t{1} << 20;
    ASSIGN_OR_RETURN(manifest_.shared_state, ReadSharedState(*cluster_));
    if (manifest_.Text().size() + kRoomForFiles <= kMaxManifestBytes) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "--shared-state: the users take more than 15 MiB; save them with ACL SAVE instead");
  }

  // Succeeds if it has saved some slots.
  absl::Status Round(bool at_once) {
    manifest_.whole = cluster_->whole();
    std::vector<Job> jobs;
    for (const Primary& primary : cluster_->all()) {
      const Slots slots = missing_ & primary.claim.owned & ~cluster_->unsettled();
      if (slots.any()) jobs.push_back({primary.address, slots, writer_->FileName(++files_named_), BackupFile()});
    }
    if (at_once) RETURN_IF_ERROR(PauseAll(jobs));
    RunJobs(jobs, at_once ? jobs.size() : std::min(jobs.size(), writer_->max_open_files()));
    const Slots missing_before = missing_;
    absl::Status failure;
    for (Job& job : jobs) {
      if (!job.result.ok()) {
        if (failure.ok() || absl::IsUnavailable(failure)) failure = job.result.status();
      } else if (job.result->slots.any()) {
        missing_ &= ~job.result->slots;
        manifest_.files.push_back(*std::move(job.result));
      }
    }
    if (!failure.ok() || missing_ != missing_before) return failure;
    return absl::UnavailableError(
        fmt::format("slots {} are still being moved; `redis-cli --cluster fix` finishes an interrupted move",
                    RangesText(missing_)));
  }

  void RunJobs(std::vector<Job>& jobs, size_t threads) {
    const Access access = cluster_->links().access();
    const bool clustered = cluster_->clustered();
    const std::function<void(uint64_t)> progress = [this](uint64_t bytes) {
      constexpr int kStepBits = 23;
      const uint64_t before = received_.fetch_add(bytes);
      if ((before + bytes) >> kStepBits != before >> kStepBits) ShowProgress();
    };
    ShowProgress();
    std::atomic<size_t> next = 0;
    const auto save = [&] {
      for (size_t i = next++; i < jobs.size(); i = next++) {
        Job& job = jobs[i];
        job.result = Save(job, access, clustered, progress);
        if (job.result.ok()) {
          slots_saved_ += job.result->slots.count();
        } else if (!absl::IsUnavailable(job.result.status())) {
          next = jobs.size();  // the backup has failed
        }
        ShowProgress();
      }
    };
    const absl::Status refused = storage::ShareWork("backup", threads, save);
    if (!refused.ok()) output_->Warn("warning: fewer shards were saved at once: " + Message(refused));
  }

  void ShowProgress() { output_->Progress("saving slots", slots_saved_, kSlots, SizeText(received_) + " received"); }

  Primaries* const cluster_;
  BackupWriter* const writer_;
  Output* const output_;
  Slots missing_ = ~Slots();
  BackupManifest manifest_;
  size_t files_named_ = 0;
  bool complete_ = false;
  std::atomic<uint64_t> received_ = 0;
  std::atomic<uint64_t> slots_saved_ = 0;
};

void ReportBackupPlan(const Primaries& cluster, const std::string& folder, Output& output) {
  Json nodes = Json::Array();
  for (const Primary& primary : cluster.all()) {
    const std::string slots = RangesText(primary.claim.owned);
    output.Say(fmt::format("Would save slots {} from {} to {}.", slots, primary.address.Text(), folder));
    nodes.Add(Json::Object().Set("address", primary.address.Text()).Set("slots", slots));
  }
  output.Result(Json::Object().Set("dry_run", true).Set("folder", folder).Set("primaries", nodes));
}

void ReportBackup(const BackupManifest& manifest, const std::string& folder, bool streamed, Output& output) {
  const uint64_t keys = manifest.Keys();
  const uint64_t bytes = manifest.Bytes();
  Json files = Json::Array();
  for (const BackupFile& file : manifest.files) {
    files.Add(Json::Object()
                  .Set("name", file.name)
                  .Set("keys", file.keys)
                  .Set("bytes", file.bytes)
                  .Set("sha256", file.sha256)
                  .Set("slots", RangesText(file.slots)));
  }
  const std::string text = fmt::format("Saved {} to {} ({}, {}).", Count(keys, "key"), folder,
                                       Count(manifest.files.size(), "file"), SizeText(bytes));
  streamed ? output.Warn(text) : output.Say(text);
  output.Result(Json::Object().Set("folder", folder).Set("keys", keys).Set("bytes", bytes).Set("files", files));
}

absl::StatusOr<Primaries> OpenBackupSource(const Arguments& arguments) {
  ASSIGN_OR_RETURN(Primaries cluster, OpenPrimaries(arguments.operands()[0], arguments, Side::kTarget));
  if (cluster.is_skein()) return cluster;
  return absl::FailedPreconditionError(fmt::format(
      "the primary {} is not a Skein node; use redis-cli --rdb to save its data", cluster.all()[0].address.Text()));
}

absl::StatusOr<BackupSize> TakeBackup(Primaries& cluster, BackupWriter& writer, const Arguments& arguments,
                                      Output& output) {
  if (arguments.dry_run()) {
    ReportBackupPlan(cluster, writer.Text(), output);
    uint64_t keys = 0;
    for (const Primary& primary : cluster.all()) keys += primary.Keys();
    return BackupSize{.keys = keys};
  }
  const bool streamed = arguments.operands()[1] == kStreamOperand;
  if (!streamed) DeferInterrupts();  // a stream needs no cleanup, and a full pipe would delay the signal
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  Patience patience(retry_limit, &output);
  ASSIGN_OR_RETURN(const BackupManifest manifest,
                   Backup(&cluster, &writer, &output).Run(patience, arguments.Has("--shared-state")));
  ReportBackup(manifest, writer.Text(), streamed, output);
  return BackupSize{manifest.Keys(), manifest.Bytes()};
}

absl::Status TakeSingleBackup(BackupWriter& writer, const Arguments& arguments, Output& output) {
  if (arguments.Has("--cluster-name")) return absl::InvalidArgumentError("--cluster-name needs --keep");
  RETURN_IF_ERROR(writer.CheckNew());
  ASSIGN_OR_RETURN(Primaries cluster, OpenBackupSource(arguments));
  return TakeBackup(cluster, writer, arguments, output).status();
}

absl::StatusOr<std::string> SeriesName(Primaries& cluster, const Arguments& arguments) {
  std::string name = arguments.Value("--cluster-name");
  if (!arguments.Has("--cluster-name")) {
    if (cluster.clustered()) {
      ASSIGN_OR_RETURN(const Reply info, cluster.links().Call(cluster.all()[0].address, {"CLUSTER", "INFO"}));
      name = InfoField(info.text, "cluster_id").substr(0, kClusterIdDigits);
    }
    if (name.empty()) {
      return absl::FailedPreconditionError(
          "--keep needs --cluster-name here, because a single server or a Redis cluster reports no cluster ID");
    }
  }
  if (!name.empty() && name.size() <= kMaxClusterName && PercentEncoded(name) == name) return name;
  return absl::InvalidArgumentError("--cluster-name takes 1 to 100 letters, digits, dots, dashes and underscores");
}

absl::Status AddToSeries(Store& store, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t keep, arguments.Integer("--keep", 1, 1, 100000));
  ASSIGN_OR_RETURN(Primaries cluster, OpenBackupSource(arguments));
  ASSIGN_OR_RETURN(const std::string cluster_name, SeriesName(cluster, arguments));
  const BackupSeries series(&store, cluster_name, &output);
  ASSIGN_OR_RETURN(const std::string name, series.NewName());
  if (std::ranges::all_of(cluster.all(), [](const Primary& primary) { return primary.Keys() == 0; })) {
    // Empty backups would displace those that the cluster may be about to be restored from.
    output.Say("The cluster has no keys, so no backup was taken.");
    output.Result(Json::Object().Set("keys", 0).Set("skipped", true));
    return absl::OkStatus();
  }
  const std::unique_ptr<Store> backup = store.Child(name);
  std::unique_ptr<storage::FileLock> lock;
  if (!arguments.dry_run()) {
    RETURN_IF_ERROR(store.Prepare());
    ASSIGN_OR_RETURN(lock, store.Lock());
    // Under a lock, no incomplete backup is still being written, and the new one may need their space.
    if (lock != nullptr) RETURN_IF_ERROR(series.DeleteIncomplete(name));
    RETURN_IF_ERROR(backup->CheckNew());
  }
  ASSIGN_OR_RETURN(const BackupSize size, TakeBackup(cluster, *backup, arguments, output));
  return series.Prune(name, size, keep, arguments.dry_run(),
                      [&](Store& older) { return RdbFiles::CountListedKeys(older, &output); });
}

}  // namespace

absl::Status RunBackup(const Arguments& arguments, Output& output) {
  const std::string& location = arguments.operands()[1];
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  if (location == kStreamOperand) {
    if (output.json() || arguments.Has("--keep")) {
      return absl::InvalidArgumentError("--json and --keep do not apply to a backup on standard output");
    }
    return TakeSingleBackup(*NewStreamWriter(stdout), arguments, output);
  }
  umask(arguments.Has("--group-readable") ? 0027 : 0077);
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> store, OpenStore(location, retry_limit, &output));
  return arguments.Has("--keep") ? AddToSeries(*store, arguments, output) : TakeSingleBackup(*store, arguments, output);
}

}  // namespace skein::admin
