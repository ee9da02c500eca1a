// backup --follow, restore --to-time, and the subcommand that lists what can be restored.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_COMMANDS_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_COMMANDS_H_

#include <vector>

#include "ops/admin/archive/chain.h"
#include "ops/admin/base/command.h"

namespace skein::admin {

// Adds the options to `backup`, `restore` and `verify`, and appends `backups`.
std::vector<Command> WithArchiveCommands(std::vector<Command> commands);

absl::Status RunFollow(const Arguments& arguments, Output& output);
absl::Status RunRestoreToTime(const Arguments& arguments, Output& output);
absl::Status RunListBackups(const Arguments& arguments, Output& output);
absl::Status RunVerifyArchive(Store& archive, const std::optional<std::string>& cluster, Output& output);
// Prints the restorable times of each cluster, and returns the same for --json.
Json ListArchivedChanges(std::vector<Chain> chains, Output& output);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_COMMANDS_H_
