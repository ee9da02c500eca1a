#include "node/migration/function_copy.h"

#include <optional>
#include <vector>

#include "node/catalog/catalog_service.h"
#include "node/migration/index_copy.h"
#include "node/migration/loop_migration.h"
#include "node/migration/step.h"
#include "node/scripting/function_cache.h"
#include "node/scripting/scripts.h"
#include "storage/base/user_data.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/effect_rows.h"

namespace skein::node {
namespace {

absl::Status FindMissing(const std::vector<std::string>& theirs, const storage::Libraries& ours,
                         std::vector<std::string_view>* missing) {
  missing->clear();
  for (const std::string& source : theirs) {
    const auto found = ours.find(storage::LibraryName(source));
    if (found == ours.end()) {
      missing->push_back(source);
    } else if (*found->second != source) {
      return absl::AlreadyExistsError(
          "the function library " + storage::QuoteUserData(found->first) +
          " differs between the target and the source: load the same code on both (FUNCTION LOAD REPLACE)");
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string FunctionsPayload(MigrationWorker& worker) {
  return storage::EncodeLibrariesPayload(worker.node().libraries());
}

absl::Status TakeSharedFunctions(MigrationWorker& worker) {
  return worker.Write(storage::kLibraryShard, [&](const MigrationParts&, ShardHost& host) {
    const std::optional<storage::Libraries> shared = worker.node().catalog()->applier().libraries();
    if (!shared.has_value()) return absl::OkStatus();
    storage::Shard& shard = *host.shard();
    const storage::Libraries own = shard.libraries();
    std::vector<std::string_view> changed;
    for (const auto& [name, source] : *shared) {
      const auto found = own.find(name);
      if (found == own.end() || *found->second != *source) changed.push_back(*source);
    }
    for (const auto& [name, source] : own) {
      if (!shared->contains(name)) shard.library_store().Delete(name);
    }
    if (!changed.empty()) shard.library_store().Set(changed);
    return absl::OkStatus();
  });
}

absl::Status TakeFunctions(MigrationWorker& worker, std::string_view payload) {
  // The source may still have a library that has been deleted.
  if (worker.node().catalog()->applier().libraries().has_value()) {
    SKEIN_STEP(TakeSharedFunctions(worker));
    SKEIN_STEP(TakeSharedIndexes(worker));
    return worker.AwaitLogs(MigrationWorker::Safety::kCommitted);
  }
  const absl::StatusOr<std::vector<std::string>> theirs = storage::DecodeLibrariesPayload(payload);
  SKEIN_STEP(theirs.status());
  std::vector<std::string_view> missing;
  SKEIN_STEP(FindMissing(*theirs, worker.node().libraries(), &missing));
  if (missing.empty()) return absl::OkStatus();
  SKEIN_STEP(worker.Write(storage::kLibraryShard, [&](const MigrationParts& parts, ShardHost& host) {
    SKEIN_STEP(FindMissing(*theirs, host.shard()->libraries(), &missing));  // a client may have been quicker
    const absl::Status fit = parts.scripts->functions().Check(missing, FunctionCache::Policy::kAppend);
    if (!fit.ok())
      return absl::AlreadyExistsError("the functions of the source do not load on the target: " +
                                      std::string(fit.message()));
    if (!missing.empty()) host.shard()->library_store().Set(missing);
    return absl::OkStatus();
  }));
  return worker.AwaitLogs(MigrationWorker::Safety::kCommitted);
}

}  // namespace skein::node
