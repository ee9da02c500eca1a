// A store with many backups, each named after its start and its cluster: 2026-03-02T04-00-00Z-shop.
#ifndef SKEIN_OPS_ADMIN_STORE_SERIES_H_
#define SKEIN_OPS_ADMIN_STORE_SERIES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ops/admin/store/store.h"

namespace skein::admin {

// For comparing backups. Unknown fields are ignored.
struct BackupSize {
  std::optional<uint64_t> keys = {};
  std::optional<uint64_t> bytes = {};
};

// The backups of one cluster. Nothing else in the store is ever deleted.
class BackupSeries {
 public:
  // With an empty `cluster`, the names end with the time. `store` and `output` outlive this object.
  BackupSeries(Store* store, std::string cluster, Output* output)
      : store_(store), cluster_(std::move(cluster)), output_(output) {}

  // Waits for the next second if a backup has begun in this one.
  absl::StatusOr<std::string> NewName() const;
  // Deletes the incomplete backups before `name`. One that cannot be deleted is a warning.
  absl::Status DeleteIncomplete(const std::string& name) const;

  // The number of keys in a complete backup. DataLoss if it is damaged.
  using CountKeys = std::function<absl::StatusOr<uint64_t>(Store&)>;
  // Deletes the backups before the new one, `name`, so that `keep` intact ones remain with it. Spares one that is over
  // twice as large as every later one. Fails only if it is interrupted: other problems are warnings, because repeating
  // the backup would shorten the history.
  absl::Status Prune(const std::string& name, const BackupSize& size, size_t keep, bool dry_run,
                     const CountKeys& count_keys) const;

 private:
  // The names of this cluster's earlier backups, newest first.
  absl::StatusOr<std::vector<std::string>> Before(const std::string& name) const;
  void Delete(Store& backup, bool dry_run) const;

  Store* const store_;
  const std::string cluster_;
  Output* const output_;
};

// The name of the newest complete backup. Without `cluster`, a store with backups of several clusters is refused,
// unless `any_cluster`.
absl::StatusOr<std::string> LatestBackup(Store& store, const std::optional<std::string>& cluster,
                                         bool any_cluster = false);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_SERIES_H_
