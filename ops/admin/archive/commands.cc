#include "ops/admin/archive/commands.h"

#include <algorithm>
#include <filesystem>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/store/series.h"

namespace skein::admin {
namespace {

void AddFollow(Command& backup) {
  backup.about +=
      "With --follow, it archives every committed change until it is stopped, for restore --to-time.\n"
      "The folder or prefix need not be empty then, and a restart continues where it left off.\n";
  backup.options.push_back({"--follow", "", "archive a snapshot and then every change, until SIGINT or SIGTERM"});
  backup.options.push_back(
      {"--keep-hours", "HOURS", "with --follow: delete what restoring so many hours does not need"});
  backup.options.push_back({"--snapshot-hours", "HOURS", "with --follow: the time between snapshots (default 24)"});
  backup.options.push_back({"--new-cluster", "", "with --follow: continue the --cluster-name of a replaced cluster"});
  backup.examples.emplace_back("skein-admin backup 127.0.0.1:7000 s3://backups/shop --follow --keep-hours 168");
  backup.run = [](const Arguments& arguments, Output& output) {
    if (arguments.Has("--follow")) return RunFollow(arguments, output);
    if (arguments.Has("--new-cluster")) return absl::InvalidArgumentError("--new-cluster needs --follow");
    if (!arguments.Has("--keep-hours") && !arguments.Has("--snapshot-hours")) return RunBackup(arguments, output);
    return absl::InvalidArgumentError("--keep-hours and --snapshot-hours need --follow");
  };
}

std::optional<std::string> NamedCluster(const Arguments& arguments) {
  return arguments.Has("--cluster-name") ? std::optional(arguments.Value("--cluster-name")) : std::nullopt;
}

// Opens the first operand if it stands for archived changes. Returns null if it stands for a backup or a file.
absl::StatusOr<std::unique_ptr<Store>> OpenIfArchive(const Arguments& arguments, Output& output) {
  const std::string& location = arguments.operands()[0];
  std::error_code ignored;  // opening the file reports it
  if (IsUrl(location) ? location.ends_with(".rdb") : !std::filesystem::is_directory(location, ignored)) return nullptr;
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(std::unique_ptr<Store> store, OpenStore(location, retry_limit, &output));
  ASSIGN_OR_RETURN(const std::vector<std::string> names, store->List());
  const std::optional<std::string> cluster = NamedCluster(arguments);
  const auto is_chain = [&](const std::string& name) {
    return cluster ? ClusterOfChain(name) == cluster : ClusterOfChain(name).has_value();
  };
  if (std::ranges::none_of(names, is_chain)) return nullptr;
  if (!arguments.Has("--latest")) return std::ranges::count(names, kManifestName) == 0 ? std::move(store) : nullptr;
  if (absl::IsFailedPrecondition(LatestBackup(*store, cluster, /*any_cluster=*/true).status())) return store;
  output.Warn(
      "note: --latest uses a backup; the archived changes may be newer, and restore --to-time latest uses those");
  return nullptr;
}

void AddArchives(Command& verify) {
  verify.about += "For the location of backup --follow, it reads every snapshot and replays every change, in TMPDIR.\n";
  verify.run = [](const Arguments& arguments, Output& output) -> absl::Status {
    if (arguments.operands().size() != 1) return RunVerify(arguments, output);
    ASSIGN_OR_RETURN(const std::unique_ptr<Store> archive, OpenIfArchive(arguments, output));
    return archive ? RunVerifyArchive(*archive, NamedCluster(arguments), output) : RunVerify(arguments, output);
  };
}

void AddToTime(Command& restore) {
  restore.about += "--to-time restores what backup --follow has archived. It needs room for the data in TMPDIR.\n";
  restore.options.push_back({"--to-time", "TIME", "restore the data as of a time (2026-03-02T04:00:00Z), or latest"});
  restore.examples.emplace_back("skein-admin restore s3://backups/shop 127.0.0.1:7000 --to-time 2026-03-02T04:00:00Z");
  restore.run = [](const Arguments& arguments, Output& output) {
    if (arguments.Has("--to-time")) return RunRestoreToTime(arguments, output);
    if (!arguments.Has("--latest") || arguments.operands().size() != 2) return RunRestore(arguments, output);
    ASSIGN_OR_RETURN(const std::unique_ptr<Store> archive, OpenIfArchive(arguments, output));
    return archive ? RunRestoreToTime(arguments, output) : RunRestore(arguments, output);
  };
}

Command BackupsCommand() {
  return {.name = "backups",
          .operands = "FOLDER | s3://BUCKET/PREFIX",
          .min_operands = 1,
          .max_operands = 1,
          .summary = "list the backups, the times that can be restored, and the flushes among them",
          .about = "Needs no cluster. All times are UTC. Use verify to check the files for damage.\n",
          .options = {{"--retry-for", "SECONDS", "how long to keep retrying during an outage (default 120)"}},
          .examples = {"skein-admin backups s3://backups/shop"},
          .run = RunListBackups};
}

}  // namespace

std::vector<Command> WithArchiveCommands(std::vector<Command> commands) {
  for (Command& command : commands) {
    if (command.name == "backup") AddFollow(command);
    if (command.name == "restore") AddToTime(command);
    if (command.name == "verify") AddArchives(command);
  }
  commands.push_back(BackupsCommand());
  return commands;
}

}  // namespace skein::admin
