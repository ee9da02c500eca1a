#include "ops/admin/store/series.h"

#include <algorithm>
#include <ctime>
#include <set>

#include "fmt/chrono.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr std::time_t kClockToleranceSeconds = 3600;

std::string NameOfTime(std::time_t time) { return fmt::format("{:%Y-%m-%dT%H-%M-%SZ}", fmt::gmtime(time)); }

// Nothing if the name is not that of a backup.
std::optional<std::string> ClusterOfBackup(std::string_view name) {
  constexpr std::string_view kTime = "0000-00-00T00-00-00Z";
  const auto matches = [](char have, char want) { return want == '0' ? have >= '0' && have <= '9' : have == want; };
  if (!std::ranges::equal(name.substr(0, kTime.size()), kTime, matches)) return std::nullopt;
  name.remove_prefix(kTime.size());
  if (name.empty()) return "";
  if (name.size() == 1 || name[0] != '-') return std::nullopt;
  return std::string(name.substr(1));
}

absl::StatusOr<bool> IsComplete(Store& backup) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, backup.List());
  return std::ranges::count(names, kManifestName) != 0;
}

absl::StatusOr<std::vector<std::string>> NewestFirst(Store& store) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, store.List());
  std::ranges::reverse(names);
  return names;
}

}  // namespace

absl::StatusOr<std::string> BackupSeries::NewName() const {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, store_->List());
  while (true) {
    std::string name = NameOfTime(std::time(nullptr));
    if (!cluster_.empty()) name.append("-").append(cluster_);
    if (!std::ranges::binary_search(names, name)) return name;
    RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(100)));
  }
}

absl::Status BackupSeries::DeleteBefore(const std::string& name, size_t keep, bool dry_run,
                                        const std::function<absl::Status(Store&)>& check) const {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, NewestFirst(*store_));
  size_t complete_seen = 0;
  for (const std::string& older : names) {
    if (older >= name || ClusterOfBackup(older) != cluster_) continue;
    RETURN_IF_ERROR(CheckInterrupt());
    const std::unique_ptr<Store> backup = store_->Child(older);
    ASSIGN_OR_RETURN(const bool complete, IsComplete(*backup));
    if (complete && complete_seen < keep) {
      const absl::Status intact = check ? check(*backup) : absl::OkStatus();
      // A user who may write but not read backups can still delete old ones.
      if (absl::IsDataLoss(intact)) {
        output_->Warn("warning: a damaged backup does not count for --keep: " + Message(intact));
      } else {
        ++complete_seen;
      }
      continue;
    }
    if (!dry_run) RETURN_IF_ERROR(backup->Delete());
    output_->Say(fmt::format("{} {}.", dry_run ? "Would delete" : "Deleted", backup->Text()));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> LatestBackup(Store& store, const std::optional<std::string>& cluster, bool any_cluster) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, NewestFirst(store));
  std::set<std::string> clusters;
  std::vector<std::string> latest;
  for (const std::string& name : names) {
    const std::optional<std::string> owner = ClusterOfBackup(name);
    if (!owner || (cluster && owner != cluster) || clusters.contains(*owner)) continue;
    ASSIGN_OR_RETURN(const bool complete, IsComplete(*store.Child(name)));
    if (!complete) continue;
    if (name > NameOfTime(std::time(nullptr) + kClockToleranceSeconds)) {
      return absl::FailedPreconditionError(fmt::format(
          "{} is dated in the future, so it may not be the latest; check the clock, or name the backup that you want",
          store.Child(name)->Text()));
    }
    if (any_cluster) return name;
    clusters.insert(*owner);
    latest.push_back(name);
  }
  if (latest.size() == 1) return latest[0];
  if (latest.empty()) {
    return absl::FailedPreconditionError(store.Text() + " has no complete backup" +
                                         (cluster ? " of the cluster " + Quote(*cluster) : ""));
  }
  return absl::FailedPreconditionError(
      fmt::format("{} has backups of {} clusters, so name the backup that you want. The newest of each: {}",
                  store.Text(), latest.size(), fmt::join(latest, ", ")));
}

}  // namespace skein::admin
