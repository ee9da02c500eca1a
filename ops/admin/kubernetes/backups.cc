// skein-admin kubernetes backup and restore: a folder of backups, each named after the time at which it began.
#include <algorithm>
#include <ctime>
#include <filesystem>

#include "fmt/chrono.h"
#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/manifest.h"
#include "ops/admin/kubernetes/actions.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

// Whether the name is like 2026-03-02T04-00-00Z. Nothing else in the folder is ever deleted.
bool IsBackupName(std::string_view name) {
  return std::ranges::equal(name, std::string_view("0000-00-00T00-00-00Z"), [](char have, char want) {
    return want == '0' ? have >= '0' && have <= '9' : have == want;
  });
}

// The names of the complete or the incomplete backups, oldest first.
absl::StatusOr<std::vector<std::string>> ListBackups(const std::string& folder, bool complete) {
  storage::FileSystem& fs = *storage::RealFileSystem();
  ASSIGN_OR_RETURN(const std::vector<std::string> names, fs.List(folder));
  std::vector<std::string> found;
  for (const std::string& name : names) {
    if (!IsBackupName(name)) continue;
    ASSIGN_OR_RETURN(const bool has_manifest, fs.Exists(fmt::format("{}/{}/{}", folder, name, kManifestName)));
    if (has_manifest == complete) found.push_back(name);
  }
  std::ranges::sort(found);
  return found;
}

absl::Status DeleteBackup(const std::string& path, Output& output) {
  std::error_code error;
  // The manifest goes first, so that an interruption leaves nothing that looks complete.
  std::filesystem::remove(storage::JoinPath(path, kManifestName), error);
  if (!error) std::filesystem::remove_all(path, error);
  if (error) return absl::InternalError(fmt::format("cannot delete {}: {}", path, error.message()));
  output.Say("Deleted " + path + ".");
  return absl::OkStatus();
}

absl::Status RunDataCommand(const Release& release, std::string_view name, std::vector<std::string> words,
                            Output& output) {
  const std::vector<Command> commands = DataCommands();
  const Command& command = *std::ranges::find(commands, name, &Command::name);
  ASSIGN_OR_RETURN(const std::vector<std::string> access, release.AccessWords());
  words.insert(words.end(), access.begin(), access.end());
  ASSIGN_OR_RETURN(const Arguments arguments, Arguments::Parse(command, words));
  return command.run(arguments, output);
}

// A node that serves, or nothing if every pod reports that it has no keys.
absl::StatusOr<std::optional<Address>> FindBackupSource(const Release& release) {
  ASSIGN_OR_RETURN(const Access access, release.MakeAccess());
  std::vector<Address> addresses;
  for (const std::string& pod : release.Pods()) addresses.push_back(release.AddressOf(pod));
  const std::vector<NodeStatus> nodes = ReadNodeStatuses(addresses, access);
  if (std::ranges::all_of(nodes, [](const NodeStatus& node) { return node.up() && node.keys == 0; })) {
    return std::optional<Address>();
  }
  const auto serving = std::ranges::find(nodes, "ok", &NodeStatus::cluster_state);
  if (serving == nodes.end() || std::ranges::all_of(nodes, [](const NodeStatus& node) { return node.keys == 0; })) {
    return absl::UnavailableError("the cluster is not ready: " + FindUnhealthy(release.Pods(), nodes, false));
  }
  RETURN_IF_ERROR(release.Ask(release.Pods()[serving - nodes.begin()], {"PING"}).status());  // checks its identity
  return std::optional(serving->address);
}

// Keeps backups from overlapping each other or a restore.
absl::StatusOr<std::unique_ptr<storage::FileLock>> LockBackups(const std::string& folder) {
  auto lock = storage::RealFileSystem()->Lock(folder + "/LOCK");
  if (lock.ok()) return lock;
  return absl::UnavailableError("cannot lock the backups; is another backup or restore running? " +
                                Message(lock.status()));
}

}  // namespace

absl::Status RunScheduledBackup(const Release& release, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t keep, arguments.Integer("--keep", 7, 1, 100000));
  const std::string folder = arguments.Value("--folder");
  if (folder.empty()) return absl::InvalidArgumentError("backup needs --folder");
  ASSIGN_OR_RETURN(const std::optional<Address> source, FindBackupSource(release));
  if (!source.has_value()) {
    // Empty backups would displace those that the cluster may be about to be restored from.
    output.Say("The cluster has no keys, so no backup was taken.");
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(storage::RealFileSystem()->CreateDir(folder));
  ASSIGN_OR_RETURN(const auto lock, LockBackups(folder));
  ASSIGN_OR_RETURN(const std::vector<std::string> interrupted, ListBackups(folder, /*complete=*/false));
  for (const std::string& name : interrupted) RETURN_IF_ERROR(DeleteBackup(storage::JoinPath(folder, name), output));

  const std::string added = fmt::format("{:%Y-%m-%dT%H-%M-%SZ}", fmt::gmtime(std::time(nullptr)));
  // The pods that share the volume have a common fsGroup, but may run as different users.
  RETURN_IF_ERROR(RunDataCommand(release, "backup",
                                 {source->Text(), storage::JoinPath(folder, added), "--group-readable"}, output));
  ASSIGN_OR_RETURN(std::vector<std::string> older, ListBackups(folder, /*complete=*/true));
  std::erase(older, added);
  for (size_t i = 0; i + keep <= older.size(); ++i) {
    RETURN_IF_ERROR(DeleteBackup(storage::JoinPath(folder, older[i]), output));
  }
  return absl::OkStatus();
}

absl::Status RunInitialRestore(const Release& release, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", 3600, 0, 86400));
  const std::string folder = arguments.Value("--folder");
  if (folder.empty()) return absl::InvalidArgumentError("restore needs --folder");
  std::string name = arguments.Value("--name");
  if (name.empty()) {
    const auto names = ListBackups(folder, /*complete=*/true);
    if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
    if (!names.ok() || names->empty()) return absl::FailedPreconditionError(folder + " has no complete backup");
    name = names->back();
  }
  std::unique_ptr<storage::FileLock> lock;
  if (storage::RealFileSystem()->CheckWritable(folder).ok()) {
    ASSIGN_OR_RETURN(lock, LockBackups(folder));
  }
  ASSIGN_OR_RETURN(const Access access, release.MakeAccess());
  RETURN_IF_ERROR(release.AwaitHealthy(access, std::chrono::seconds(timeout), output));
  const std::string path = storage::JoinPath(folder, name);
  RETURN_IF_ERROR(release.Ask(release.Pods().front(), {"PING"}).status());  // checks its identity
  output.Say("Restoring " + path + ".");
  return RunDataCommand(release, "restore", {path, release.AddressOf(release.Pods().front()).Text()}, output);
}

}  // namespace skein::admin
