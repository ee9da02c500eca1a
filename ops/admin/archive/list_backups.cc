// skein-admin backups.
#include <algorithm>
#include <map>

#include "fmt/format.h"
#include "ops/admin/archive/commands.h"
#include "ops/admin/archive/flushes.h"
#include "ops/admin/archive/timeline.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/manifest.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

// Returns whether the folder has a manifest.
absl::StatusOr<bool> ListBackup(Store& backup, Json* list, Output& output) {
  const absl::StatusOr<std::string> text = ReadManifestText(backup);
  if (absl::IsNotFound(text.status())) return false;
  RETURN_IF_ERROR(text.status());
  const absl::StatusOr<BackupManifest> manifest = BackupManifest::Parse(*text);
  if (!manifest.ok()) {
    output.Warn(fmt::format("warning: {}/{}: {}", backup.Text(), kManifestName, Message(manifest.status())));
    return true;
  }
  uint64_t keys = 0, bytes = 0;
  for (const BackupFile& file : manifest->files) {
    keys += file.keys;
    bytes += file.bytes;
  }
  output.Say(fmt::format("Backup of {}: {}, {}, in {}", manifest->created, Count(keys, "key"), SizeText(bytes),
                         backup.Text()));
  list->Add(Json::Object()
                .Set("location", backup.Text())
                .Set("created", manifest->created)
                .Set("keys", keys)
                .Set("bytes", bytes));
  return true;
}

Json ListClockSteps(const std::vector<Chain>& chains, Output& output) {
  Json steps = Json::Array();
  for (const Chain& chain : chains) {
    for (const ClockStep& step : chain.steps) {
      const std::string seen = ops::TimeText(step.seen);
      output.Say(
          fmt::format("  The clock of shard {} was set, which the follower noticed at {}.", chain.shard_id, seen));
      steps.Add(Json::Object().Set("noticed", seen).Set("shard", chain.shard_id).Set("milliseconds", step.size()));
    }
  }
  return steps;
}

Json ListChanges(const std::string& cluster, const std::vector<Chain>& chains, Output& output) {
  const UnixMillis now = storage::WallClock();
  const Timeline timeline(chains);
  const std::vector<Period> restorable = timeline.Restorable(now);
  std::multimap<UnixMillis, std::string> lines;
  Json periods = Json::Array(), flushes = Json::Array();
  for (size_t i = 0; i < restorable.size(); ++i) {
    const std::string from = ops::TimeText(restorable[i].from), until = ops::TimeText(restorable[i].until);
    lines.emplace(restorable[i].from, fmt::format("{} to {}  can be restored", from, until));
    periods.Add(Json::Object().Set("from", from).Set("until", until));
    if (i + 1 == restorable.size()) break;
    lines.emplace(restorable[i].until + 1, fmt::format("{} to {}  gap", ops::TimeText(restorable[i].until + 1),
                                                       ops::TimeText(restorable[i + 1].from - 1)));
  }
  for (const Flush& flush : FlushesOf(chains)) {
    if (flush.time > now) break;
    const std::string time = ops::TimeText(flush.time);
    Json entry = Json::Object().Set("time", time).Set("command", flush.command);
    std::string line = fmt::format("{}  {}", time, flush.command);
    const auto later = std::ranges::lower_bound(restorable, flush.time, {}, &Period::from);
    if (later != restorable.begin()) {
      const std::string before = ops::TimeText(std::min(flush.time - 1, later[-1].until));
      entry.Set("restore_to", before);
      line += "; to undo it, restore --to-time " + before;
    }
    lines.emplace(flush.time, line);
    flushes.Add(entry);
  }
  output.Say(fmt::format("Changes of the cluster {}:", cluster));
  if (timeline.Latest() == 0) output.Say("  no time can be restored, because some slots have not been archived");
  for (const auto& [time, line] : lines) output.Say("  " + line);
  if (timeline.Latest() > now + kMinClockStepMs) {
    output.Say(
        "  The newest changes are dated in the future; check the clocks. restore --to-time latest includes them.");
  }
  return Json::Object()
      .Set("cluster", cluster)
      .Set("restorable", periods)
      .Set("flushes", flushes)
      .Set("clock_steps", ListClockSteps(chains, output));
}

}  // namespace

Json ListArchivedChanges(std::vector<Chain> chains, Output& output) {
  std::map<std::string, std::vector<Chain>> by_cluster;
  for (Chain& chain : chains) by_cluster[chain.cluster].push_back(std::move(chain));
  Json archives = Json::Array();
  for (const auto& [cluster, its_chains] : by_cluster) archives.Add(ListChanges(cluster, its_chains, output));
  return archives;
}

absl::Status RunListBackups(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> store, OpenStore(arguments.operands()[0], retry_limit, &output));
  ASSIGN_OR_RETURN(const std::vector<std::string> names, store->List());
  Json backups = Json::Array();
  bool any = false;
  for (const std::string& name : names) {
    const bool in_series = name.size() >= 20 && name[10] == 'T' && name[19] == 'Z';
    if (!in_series && name != kManifestName) continue;
    const std::unique_ptr<Store> child = store->Child(name);
    ASSIGN_OR_RETURN(const bool found, ListBackup(in_series ? *child : *store, &backups, output));
    any = any || found;
  }
  ASSIGN_OR_RETURN(std::vector<Chain> chains, ReadChains(*store, std::nullopt, output));
  if (!any && chains.empty()) {
    return absl::FailedPreconditionError(store->Text() + " has no complete backup and no archived changes");
  }
  const Json archives = ListArchivedChanges(std::move(chains), output);
  output.Result(Json::Object().Set("backups", backups).Set("changes", archives));
  return absl::OkStatus();
}

}  // namespace skein::admin
