#include "ops/admin/data/restored_databases.h"

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::Status RestoredDatabases::Plan(const DatabaseSet& whole, bool replace) {
  for (const uint32_t database : whole) {
    if (!target_->sharded() || target_->whole().contains(database)) continue;
    DatabaseChange change(&target_->cluster(), database, /*whole=*/true, limit_);
    RETURN_IF_ERROR(change.CheckNodes());
    ASSIGN_OR_RETURN(const uint64_t keys, change.CountKeys());
    if (keys > 0 && !replace) {
      return absl::FailedPreconditionError(
          fmt::format("database {} of the target is sharded and has {}, so it cannot receive a whole database; flush "
                      "it, or choose other databases with --db",
                      database, Count(keys, "key")));
    }
    (keys > 0 ? occupied_ : empty_).insert(database);
  }
  return absl::OkStatus();
}

absl::Status RestoredDatabases::Change(const DatabaseSet& databases) {
  if (databases.empty()) return absl::OkStatus();
  const auto run = [this](uint32_t database, bool whole) {
    return DatabaseChange(&target_->cluster(), database, whole, limit_).Run(/*dry_run=*/false);
  };
  DatabaseSet changed;
  for (const uint32_t database : databases) {
    const absl::StatusOr<bool> result = run(database, /*whole=*/true);
    if (result.value_or(false)) changed.insert(database);
    if (result.ok()) continue;
    for (const uint32_t earlier : changed) {
      const absl::Status undone = run(earlier, /*whole=*/false).status();
      if (!undone.ok()) output_->Warn(fmt::format("database {} may remain whole: {}", earlier, Message(undone)));
    }
    return result.status();
  }
  for (const uint32_t database : changed) output_->Say(fmt::format("Made database {} whole.", database));
  return Patience(limit_, output_).Retry([this] { return target_->Refresh(); });
}

}  // namespace skein::admin
