#include "ops/admin/archive/commands.h"

#include "ops/admin/data/commands.h"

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

void AddToTime(Command& restore) {
  restore.about += "--to-time restores what backup --follow has archived. It needs room for the data in TMPDIR.\n";
  restore.options.push_back({"--to-time", "TIME", "restore the data as of this time, such as 2026-03-02T04:00:00Z"});
  restore.examples.emplace_back("skein-admin restore s3://backups/shop 127.0.0.1:7000 --to-time 2026-03-02T04:00:00Z");
  restore.run = [](const Arguments& arguments, Output& output) {
    return arguments.Has("--to-time") ? RunRestoreToTime(arguments, output) : RunRestore(arguments, output);
  };
}

Command BackupsCommand() {
  return {.name = "backups",
          .operands = "FOLDER | s3://BUCKET/PREFIX",
          .min_operands = 1,
          .max_operands = 1,
          .summary = "list the backups, the times that can be restored, and the flushes among them",
          .about = "Needs no cluster. All times are UTC. Use restore --dry-run to check the files for damage.\n",
          .options = {{"--retry-for", "SECONDS", "how long to keep retrying during an outage (default 120)"}},
          .examples = {"skein-admin backups s3://backups/shop"},
          .run = RunListBackups};
}

}  // namespace

std::vector<Command> WithArchiveCommands(std::vector<Command> commands) {
  for (Command& command : commands) {
    if (command.name == "backup") AddFollow(command);
    if (command.name == "restore") AddToTime(command);
  }
  commands.push_back(BackupsCommand());
  return commands;
}

}  // namespace skein::admin
