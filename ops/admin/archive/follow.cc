// skein-admin backup --follow.
#include <sys/stat.h>

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/archive/commands.h"
#include "ops/admin/archive/follower.h"
#include "ops/admin/archive/missing_files.h"
#include "ops/admin/archive/timeline.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/http/client.h"
#include "storage/base/thread.h"

namespace skein::admin {
namespace {

constexpr double kMillisPerHour = 3'600'000, kMaxHours = 1'000'000;

// For the metric.
void ReportArchived(PrimaryFinder& finder, UnixMillis archived) {
  const std::string seconds = std::to_string(archived / 1000);
  for (const auto& [id, address] : finder.primaries()) {
    finder.cluster().Try(address, {"REPLCONF", "backup-archived", seconds}).IgnoreError();
  }
}

// Deletes old chains in the background, because one can have tens of thousands of objects.
class Pruner {
 public:
  // With `keep_ms` 0, it deletes nothing.
  Pruner(std::unique_ptr<Store> archive, std::string cluster, int64_t keep_ms, Output* output)
      : archive_(std::move(archive)), cluster_(std::move(cluster)), keep_ms_(keep_ms), output_(output) {}

  void Step(Follower& follower) {
    const bool busy = job_.joinable() && !job_.finished();
    if (keep_ms_ == 0 || busy || Clock::now() < next_) return;
    next_ = Clock::now() + std::chrono::milliseconds(std::clamp<int64_t>(keep_ms_ / 10, 1000, 3'600'000));
    const UnixMillis cutoff = RetentionCutoff(Timeline(follower.chains()).Restorable(), keep_ms_);
    if (cutoff == 0) return;
    job_.Join();
    if (const absl::Status reserved = job_.Reserve("prune"); !reserved.ok()) {
      return output_->Warn("warning: cannot delete old changes: " + Message(reserved));
    }
    job_.Run([this, cutoff, names = follower.TakeChainsBefore(cutoff)] {
      failed_.insert(failed_.end(), names.begin(), names.end());
      AddIncomplete(cutoff, &failed_);
      std::erase_if(failed_, [this](const std::string& name) { return Delete(name); });
    });
  }

 private:
  // Chains whose snapshot or deletion was interrupted. A snapshot that is a day older than the cutoff is not running.
  void AddIncomplete(UnixMillis cutoff, std::vector<std::string>* names) {
    const std::string limit = NewChainName(cluster_, cutoff - 24 * static_cast<int64_t>(kMillisPerHour));
    for (const std::string& name : archive_->List().value_or(std::vector<std::string>())) {
      if (name >= limit || ClusterOfChain(name) != cluster_ || std::ranges::count(*names, name) != 0) continue;
      const std::unique_ptr<Store> first = archive_->Child(name)->Child(SegmentName(0));
      if (absl::IsNotFound(ReadManifestText(*first).status())) names->push_back(name);
    }
  }

  bool Delete(const std::string& name) {
    const absl::Status status = DeleteChain(*archive_, name);
    if (status.ok()) output_->Say(fmt::format("Deleted {}.", archive_->Child(name)->Text()));
    if (!status.ok() && !Interrupted()) output_->Warn("warning: cannot delete old changes: " + Message(status));
    return status.ok();
  }

  const std::unique_ptr<Store> archive_;
  const std::string cluster_;
  const int64_t keep_ms_;
  Output* const output_;
  Clock::time_point next_;
  std::vector<std::string> failed_;  // the job's: chains that are yet to be deleted
  storage::Thread job_;
};

// Looks for missing files in the background, because listing a long chain would delay its next segment.
class ChainAuditor {
 public:
  ChainAuditor(std::unique_ptr<Store> archive, Output* output) : archive_(std::move(archive)), output_(output) {}

  void Step(Follower& follower) {
    constexpr std::chrono::milliseconds kMinInterval(4000), kIntervalPerFile(30);
    if (job_.finished()) {
      job_.Join();
      for (Chain& chain : std::exchange(damaged_, {})) follower.NoteDamage(std::move(chain));
    }
    if (job_.joinable() || Clock::now() < next_) return;
    std::vector<Chain> chains = follower.OpenChains();
    if (chains.empty()) return;
    const auto files = static_cast<int64_t>(std::ranges::max_element(chains, {}, &Chain::data_files)->data_files);
    next_ = Clock::now() + kMinInterval + files * kIntervalPerFile;
    const absl::Status started = job_.Start(
        "audit", [this, chains = std::move(chains)]() mutable { damaged_ = FindDamaged(std::move(chains)); });
    if (!started.ok()) output_->Warn("warning: cannot check the archive for missing files: " + Message(started));
  }

 private:
  std::vector<Chain> FindDamaged(std::vector<Chain> chains) {
    for (Chain& chain : chains) {
      const absl::Status status = TruncateAtMissingFile(*archive_, &chain, *output_);
      if (Interrupted()) break;
      if (status.ok()) continue;
      output_->Warn("warning: cannot check the archive for missing files: " + Message(status));
      break;
    }
    std::erase_if(chains, [](const Chain& chain) { return !chain.damaged; });
    return chains;
  }

  const std::unique_ptr<Store> archive_;
  Output* const output_;
  Clock::time_point next_;
  std::vector<Chain> damaged_;  // written by the job, and read after it has been joined
  storage::Thread job_;
};

absl::StatusOr<std::string> FollowedName(Cluster& cluster, const Arguments& arguments) {
  constexpr size_t kIdDigits = 12, kMaxName = 100;
  std::string name = arguments.Value("--cluster-name");
  if (!arguments.Has("--cluster-name")) {
    ASSIGN_OR_RETURN(const Reply info, cluster.Try(cluster.entry(), {"CLUSTER", "INFO"}));
    name = InfoField(info.text, "cluster_id").substr(0, kIdDigits);
    if (name.empty()) {
      return absl::FailedPreconditionError(
          "--follow needs --cluster-name here, because the node reports no cluster ID");
    }
  }
  if (!name.empty() && name.size() <= kMaxName && PercentEncoded(name) == name) return name;
  return absl::InvalidArgumentError("--cluster-name takes 1 to 100 letters, digits, dots, dashes and underscores");
}

// Until a signal or a lasting failure.
absl::Status KeepFollowing(Follower& follower, PrimaryFinder& finder, Pruner& pruner, ChainAuditor& auditor,
                           Patience& patience, Output& output) {
  const UnixMillis before = follower.ArchivedUntil();
  UnixMillis reported = before;
  for (Clock::time_point next_refresh;;) {
    if (Clock::now() >= next_refresh) {
      RETURN_IF_ERROR(patience.Endure(finder.Refresh([&](const Address& at) { return follower.ShardAt(at); })));
      next_refresh = Clock::now() + std::chrono::milliseconds(500);
      if (const UnixMillis archived = follower.ArchivedUntil(); archived > reported) {
        if (std::exchange(reported, archived) == before) output.Say("Following; all slots are being archived.");
        ReportArchived(finder, archived);
        pruner.Step(follower);
      }
    }
    auditor.Step(follower);
    RETURN_IF_ERROR(follower.Step(finder.primaries()));
    RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(100)));
  }
}

}  // namespace

absl::Status RunFollow(const Arguments& arguments, Output& output) {
  const std::string& location = arguments.operands()[1];
  if (location == "-") return absl::InvalidArgumentError("--follow needs a folder or S3 prefix");
  for (const char* const option : {"--keep", "--shared-state", "--json"}) {
    if (arguments.Has(option)) return absl::InvalidArgumentError(fmt::format("{} does not apply to --follow", option));
  }
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(const double snapshot_hours, arguments.Decimal("--snapshot-hours", 24, 0.001, kMaxHours));
  ASSIGN_OR_RETURN(const double keep_hours, arguments.Decimal("--keep-hours", 0, 0.001, kMaxHours));
  const auto open_archive = [&] { return OpenStore(location, retry_limit, &output); };
  ASSIGN_OR_RETURN(std::unique_ptr<Store> archive, open_archive());
  Patience patience(retry_limit, &output);
  ASSIGN_OR_RETURN(Cluster cluster, OpenFollowed(arguments.operands()[0], arguments, "", patience));
  ASSIGN_OR_RETURN(const std::string name, FollowedName(cluster, arguments));
  if (arguments.dry_run()) {
    output.Say(fmt::format("Would archive the changes of the cluster {} to {}.", name, archive->Text()));
    return archive->List().status();
  }
  umask(arguments.Has("--group-readable") ? 0027 : 0077);
  // Not the lock of the folder itself, so that backup --keep can share it.
  const std::unique_ptr<Store> lock_folder = archive->Child("follower-" + name);
  RETURN_IF_ERROR(archive->Prepare());
  RETURN_IF_ERROR(lock_folder->Prepare());
  ASSIGN_OR_RETURN(const std::unique_ptr<storage::FileLock> lock, lock_folder->Lock());
  ASSIGN_OR_RETURN(std::vector<Chain> chains, ReadChains(*archive, name, output));

  DeferInterrupts();
  Follower follower({name, cluster.access(), static_cast<int64_t>(snapshot_hours * kMillisPerHour), open_archive},
                    std::move(chains), &output);
  PrimaryFinder finder(std::move(cluster));
  Pruner pruner(std::move(archive), name, static_cast<int64_t>(keep_hours * kMillisPerHour), &output);
  ASSIGN_OR_RETURN(std::unique_ptr<Store> audited, open_archive());
  ChainAuditor auditor(std::move(audited), &output);
  const absl::Status ended = KeepFollowing(follower, finder, pruner, auditor, patience, output);
  const absl::Status finished = follower.Finish();
  if (const UnixMillis archived = follower.ArchivedUntil(); archived != 0) {
    output.Say(fmt::format("Archived up to {}.", ops::TimeText(archived)));
  }
  return absl::IsCancelled(ended) ? finished : ended;
}

}  // namespace skein::admin
