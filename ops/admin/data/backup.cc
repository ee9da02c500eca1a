// skein-admin backup.
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <thread>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/snapshot.h"
#include "ops/admin/data/target.h"
#include "storage/base/file.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr size_t kMaxParallelSnapshots = 32;
// A file has this suffix until all are complete, so that *.rdb does not match an interrupted backup.
constexpr std::string_view kPartialSuffix = ".partial";

absl::Status CheckBackupFolder(const std::string& folder) {
  storage::FileSystem& fs = *storage::RealFileSystem();
  const auto names = fs.List(folder);
  if (names.ok() && std::ranges::any_of(*names, [](const std::string& name) { return name != "lost+found"; })) {
    return absl::FailedPreconditionError(folder + " is not empty; choose a new folder for each backup");
  }
  absl::Status status = names.status();
  if (status.ok() || absl::IsNotFound(status))
    status = fs.CheckWritable(names.ok() ? folder : storage::DirName(folder));
  return status.ok() ? status : absl::FailedPreconditionError(status.message());
}

// Takes snapshots in rounds, until every slot is in one of them.
class Backup {
 public:
  Backup(Primaries* cluster, std::string folder, Output* output)
      : cluster_(cluster), folder_(std::move(folder)), output_(output) {}

  absl::StatusOr<BackupManifest> Run(Patience& patience) {
    manifest_.created = ops::TimeText(storage::WallClock());
    while (missing_.any()) RETURN_IF_ERROR(patience.Endure(Round()));
    for (const BackupFile& file : manifest_.files) {
      RETURN_IF_ERROR(fs_.Rename(PartialPath(file.name), storage::JoinPath(folder_, file.name)));
    }
    RETURN_IF_ERROR(fs_.SyncDir(folder_));
    RETURN_IF_ERROR(fs_.ReplaceFile(storage::JoinPath(folder_, kManifestName), manifest_.Text()));
    RETURN_IF_ERROR(fs_.SyncDir(storage::DirName(folder_)));
    return manifest_;
  }

  // After a failure. What cannot be removed is harmless without a manifest.
  void RemovePartialFiles() {
    for (const BackupFile& file : manifest_.files) fs_.RemoveFile(PartialPath(file.name)).IgnoreError();
  }

 private:
  struct Job {
    Address node;
    Slots slots;
    std::string name;
    absl::StatusOr<BackupFile> result;
  };

  std::string PartialPath(const std::string& name) const {
    return storage::JoinPath(folder_, name).append(kPartialSuffix);
  }

  // Succeeds if it has saved some slots.
  absl::Status Round() {
    RETURN_IF_ERROR(cluster_->Refresh());
    RETURN_IF_ERROR(cluster_->wiped());
    std::vector<Job> jobs;
    for (const Primary& primary : cluster_->all()) {
      const Slots slots = missing_ & primary.claim.owned & ~cluster_->unsettled();
      if (slots.any())
        jobs.push_back({primary.address, slots, fmt::format("part-{}.rdb", ++files_named_), BackupFile()});
    }
    RunJobs(jobs);
    const Slots missing_before = missing_;
    absl::Status failure;
    for (Job& job : jobs) {
      if (!job.result.ok()) {
        if (failure.ok() || absl::IsUnavailable(failure)) failure = job.result.status();
        // Another backup may have created the file.
        if (!absl::IsAlreadyExists(job.result.status())) fs_.RemoveFile(PartialPath(job.name)).IgnoreError();
      } else if (job.result->slots.any()) {
        job.result->name = job.name;
        missing_ &= ~job.result->slots;
        manifest_.files.push_back(*std::move(job.result));
      }
    }
    if (!failure.ok() || missing_ != missing_before) return failure;
    return absl::UnavailableError(
        fmt::format("slots {} are still being moved; `redis-cli --cluster fix` finishes an interrupted move",
                    RangesText(missing_)));
  }

  void RunJobs(std::vector<Job>& jobs) {
    const Access access = cluster_->links().access();
    const bool clustered = cluster_->clustered();
    const std::function<void(uint64_t)> progress = [this](uint64_t bytes) {
      constexpr int kStepBits = 23;
      const uint64_t before = received_.fetch_add(bytes);
      if ((before + bytes) >> kStepBits != before >> kStepBits) ShowProgress();
    };
    ShowProgress();
    std::atomic<size_t> next = 0;
    std::vector<std::jthread> threads;
    while (threads.size() < std::min(jobs.size(), kMaxParallelSnapshots)) {
      threads.emplace_back([&] {
        for (size_t i = next++; i < jobs.size(); i = next++) {
          Job& job = jobs[i];
          job.result = SaveSnapshot(job.node, access, clustered, job.slots, PartialPath(job.name), progress);
          if (job.result.ok()) slots_saved_ += job.result->slots.count();
          ShowProgress();
        }
      });
    }
  }

  void ShowProgress() { output_->Progress("saving slots", slots_saved_, kSlots, SizeText(received_) + " received"); }

  storage::FileSystem& fs_ = *storage::RealFileSystem();
  Primaries* const cluster_;
  const std::string folder_;
  Output* const output_;
  Slots missing_ = ~Slots();
  BackupManifest manifest_;
  size_t files_named_ = 0;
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

void ReportBackup(const BackupManifest& manifest, const std::string& folder, Output& output) {
  uint64_t keys = 0;
  uint64_t bytes = 0;
  Json files = Json::Array();
  for (const BackupFile& file : manifest.files) {
    keys += file.keys;
    bytes += file.bytes;
    files.Add(Json::Object()
                  .Set("name", file.name)
                  .Set("keys", file.keys)
                  .Set("bytes", file.bytes)
                  .Set("sha256", file.sha256)
                  .Set("slots", RangesText(file.slots)));
  }
  output.Say(fmt::format("Saved {} to {} ({}, {}).", Count(keys, "key"), folder, Count(manifest.files.size(), "file"),
                         SizeText(bytes)));
  output.Result(Json::Object().Set("folder", folder).Set("keys", keys).Set("bytes", bytes).Set("files", files));
}

}  // namespace

absl::Status RunBackup(const Arguments& arguments, Output& output) {
  const std::string& node = arguments.operands()[0];
  std::string folder = arguments.operands()[1];
  while (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  RETURN_IF_ERROR(CheckBackupFolder(folder));
  ASSIGN_OR_RETURN(Primaries cluster, OpenPrimaries(node, arguments, Side::kTarget));
  if (!cluster.is_skein()) {
    return absl::FailedPreconditionError(fmt::format(
        "the primary {} is not a Skein node; use redis-cli --rdb to save its data", cluster.all()[0].address.Text()));
  }
  if (arguments.dry_run()) {
    ReportBackupPlan(cluster, folder, output);
    return absl::OkStatus();
  }
  DeferInterrupts();
  umask(arguments.Has("--group-readable") ? 0027 : 0077);
  RETURN_IF_ERROR(storage::RealFileSystem()->CreateDir(folder));
  Patience patience(retry_limit, &output);
  Backup backup(&cluster, folder, &output);
  const absl::StatusOr<BackupManifest> manifest = backup.Run(patience);
  if (manifest.ok()) {
    ReportBackup(*manifest, folder, output);
  } else {
    backup.RemovePartialFiles();
  }
  return manifest.status();
}

}  // namespace skein::admin
