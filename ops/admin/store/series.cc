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

struct Examined {
  bool complete = false;
  BackupSize size = {};
  absl::Status damage = {};
};

absl::StatusOr<Examined> Examine(Store& backup, const BackupSeries::CountKeys& count_keys) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, backup.List());
  if (std::ranges::count(names, kManifestName) == 0) return Examined();
  Examined found{.complete = true};
  // A user who may write but not read backups can still list their sizes.
  uint64_t bytes = 0;
  for (const std::string& name : names) {
    if (!name.ends_with(".rdb")) continue;
    ASSIGN_OR_RETURN(const uint64_t size, backup.FileSize(name));
    bytes += size;
  }
  found.size.bytes = bytes;
  const absl::StatusOr<uint64_t> keys = count_keys(backup);
  if (absl::IsDeadlineExceeded(keys.status()) || absl::IsCancelled(keys.status())) return keys.status();
  if (keys.ok()) found.size.keys = *keys;
  if (absl::IsDataLoss(keys.status())) found.damage = keys.status();
  return found;
}

bool IsMuchLarger(const BackupSize& one, const BackupSize& other) {
  const auto over_twice = [](std::optional<uint64_t> a, std::optional<uint64_t> b) { return a && b && *a > 2 * *b; };
  return over_twice(one.keys, other.keys) || over_twice(one.bytes, other.bytes);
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

absl::Status BackupSeries::DeleteIncomplete(const std::string& name) const {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, Before(name));
  for (const std::string& older : names) {
    RETURN_IF_ERROR(CheckInterrupt());
    const std::unique_ptr<Store> backup = store_->Child(older);
    if (!IsComplete(*backup).value_or(true)) Delete(*backup, /*dry_run=*/false);
  }
  return absl::OkStatus();
}

absl::Status BackupSeries::Prune(const std::string& name, const BackupSize& size, size_t keep, bool dry_run,
                                 const CountKeys& count_keys) const {
  const absl::StatusOr<std::vector<std::string>> names = Before(name);
  if (!names.ok()) output_->Warn("warning: old backups were not deleted: " + Message(names.status()));
  size_t kept = 1;
  BackupSize largest = size;  // of the intact backups that stay
  for (const std::string& older : names.value_or(std::vector<std::string>())) {
    RETURN_IF_ERROR(CheckInterrupt());
    const std::unique_ptr<Store> backup = store_->Child(older);
    const absl::StatusOr<Examined> found = Examine(*backup, count_keys);
    if (!found.ok()) {
      output_->Warn(
          fmt::format("warning: keeping {}, which cannot be examined: {}", backup->Text(), Message(found.status())));
      continue;
    }
    if (!found->complete || (kept >= keep && !IsMuchLarger(found->size, largest))) {
      Delete(*backup, dry_run);
      continue;
    }
    if (kept >= keep) {
      output_->Warn(fmt::format(
          "warning: keeping {} ({}{}) beyond --keep, because all later backups are less than half as large; if the "
          "cluster has not lost data, delete it yourself",
          backup->Text(), found->size.keys ? Count(*found->size.keys, "key") + ", " : "",
          SizeText(found->size.bytes.value_or(0))));
    }
    if (!found->damage.ok()) {
      output_->Warn("warning: a damaged backup does not count for --keep: " + Message(found->damage));
      continue;
    }
    ++kept;
    largest = {std::max(largest.keys, found->size.keys), std::max(largest.bytes, found->size.bytes)};
  }
  return CheckInterrupt();
}

absl::StatusOr<std::vector<std::string>> BackupSeries::Before(const std::string& name) const {
  ASSIGN_OR_RETURN(std::vector<std::string> names, NewestFirst(*store_));
  std::erase_if(names, [&](const std::string& other) { return other >= name || ClusterOfBackup(other) != cluster_; });
  return names;
}

void BackupSeries::Delete(Store& backup, bool dry_run) const {
  if (const absl::Status status = dry_run ? absl::OkStatus() : backup.Delete(); !status.ok()) {
    output_->Warn(fmt::format("warning: {} was not deleted, and the next backup will try again: {}", backup.Text(),
                              Message(status)));
  } else {
    output_->Say(fmt::format("{} {}.", dry_run ? "Would delete" : "Deleted", backup.Text()));
  }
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
