// A store with many backups, each named after its start and its cluster: 2026-03-02T04-00-00Z-shop.
#ifndef SKEIN_OPS_ADMIN_STORE_SERIES_H_
#define SKEIN_OPS_ADMIN_STORE_SERIES_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "ops/admin/store/store.h"

namespace skein::admin {

// The backups of one cluster. Nothing else in the store is ever deleted.
class BackupSeries {
 public:
  // With an empty `cluster`, the names end with the time. `store` and `output` outlive this object.
  BackupSeries(Store* store, std::string cluster, Output* output)
      : store_(store), cluster_(std::move(cluster)), output_(output) {}

  // Waits for the next second if a backup has begun in this one.
  absl::StatusOr<std::string> NewName() const;
  // Of the backups before `name`, deletes the incomplete ones, and all but the newest `keep` complete ones. One
  // for which `check`, which may be null, returns DataLoss does not count towards `keep`.
  absl::Status DeleteBefore(const std::string& name, size_t keep, bool dry_run,
                            const std::function<absl::Status(Store&)>& check) const;

 private:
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
