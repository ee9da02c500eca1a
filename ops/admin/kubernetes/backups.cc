// skein-admin kubernetes backup and restore: a series of backups on a volume or in object storage.
#include <algorithm>
#include <optional>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/archive/commands.h"
#include "ops/admin/base/patience.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/kubernetes/actions.h"
#include "ops/admin/store/series.h"

namespace skein::admin {
namespace {

absl::Status RunDataCommand(const Release& release, std::string_view name, std::vector<std::string> words,
                            Output& output) {
  const std::vector<Command> commands = WithArchiveCommands(DataCommands());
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
  const std::vector<NodeStatus> nodes = ReadNodeHealth(addresses, access);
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

absl::Status RestoreToTime(const Release& release, const Arguments& arguments, Output& output) {
  std::vector<std::string> words = {arguments.Value("--folder"), release.AddressOf(release.Pods().front()).Text()};
  for (const std::string option : {"--to-time", "--cluster-name"}) {
    if (arguments.Has(option)) words.push_back(option + "=" + arguments.Value(option));
  }
  return RunDataCommand(release, "restore", std::move(words), output);
}

absl::Status RestoreFromSeries(const Release& release, const Arguments& arguments, Output& output) {
  const std::string folder = arguments.Value("--folder");
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> store, OpenStore(folder, retry_limit, &output));
  ASSIGN_OR_RETURN(const auto lock, store->Lock());
  std::string name = arguments.Value("--name");
  if (name.empty()) {
    // A folder on a volume is named after the release, so its clusters succeed each other. A bucket may be shared.
    ASSIGN_OR_RETURN(name, LatestBackup(*store, std::nullopt, /*any_cluster=*/!IsUrl(folder)));
  }
  const std::string path = store->Child(name)->Text();
  output.Say("Restoring " + path + ".");
  return RunDataCommand(release, "restore", {path, release.AddressOf(release.Pods().front()).Text()}, output);
}

// One pod with the mark is enough for true. False needs the answers of all pods.
absl::StatusOr<bool> WasRestored(const Release& release) {
  absl::Status status;
  for (const std::string& pod : release.Pods()) {
    const absl::StatusOr<Reply> info = release.Ask(pod, {"CLUSTER", "INFO"});
    status.Update(info.status());
    if (info.ok() && InfoField(info->text, "cluster_restored") == "yes") return true;
  }
  RETURN_IF_ERROR(status);
  return false;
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
  // The pods that share the volume have a common fsGroup, but may run as different users.
  std::vector<std::string> words = {source->Text(), folder, fmt::format("--keep={}", keep), "--group-readable"};
  if (arguments.Has("--shared-state")) words.emplace_back("--shared-state");
  return RunDataCommand(release, "backup", std::move(words), output);
}

absl::Status RunFollower(const Release& release, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", 3600, 0, 86400));
  const std::string folder = arguments.Value("--folder");
  if (folder.empty()) return absl::InvalidArgumentError("follow needs --folder");
  std::vector<std::string> words = {"", folder, "--follow", "--group-readable"};
  // The follower outlives a rotation, so it reads Passwords::common() again for each connection.
  for (const std::string key : {"previous-password", "password"})
    words.push_back("--pass-file=" + release.files + "/secret/" + key);
  for (const std::string option : {"--keep-hours", "--snapshot-hours"}) {
    if (arguments.Has(option)) words.push_back(option + "=" + arguments.Value(option));
  }
  RETURN_IF_ERROR(Patience(std::chrono::seconds(timeout), &output).Retry([&] {
    for (const std::string& pod : release.Pods()) {
      const absl::StatusOr<Reply> info = release.Ask(pod, {"CLUSTER", "INFO"});
      words[0] = release.AddressOf(pod).Text();
      if (info.ok() && InfoField(info->text, "cluster_state") == "ok") return absl::OkStatus();
    }
    return absl::UnavailableError("no pod reports cluster_state:ok");
  }));
  return RunDataCommand(release, "backup", std::move(words), output);
}

absl::Status RunInitialRestore(const Release& release, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", 3600, 0, 86400));
  if (arguments.Value("--folder").empty()) return absl::InvalidArgumentError("restore needs --folder");
  bool restored = WasRestored(release).value_or(false);  // A restored cluster need not be healthy.
  if (!restored) {
    ASSIGN_OR_RETURN(const Access access, release.MakeAccess());
    RETURN_IF_ERROR(release.AwaitHealthy(access, std::chrono::seconds(timeout), output));
    RETURN_IF_ERROR(Patience(std::chrono::seconds(timeout), &output).Retry([&]() -> absl::Status {
      ASSIGN_OR_RETURN(restored, WasRestored(release));
      return absl::OkStatus();
    }));
  }
  if (restored) {
    output.Say("This cluster has already been restored, so nothing was loaded.");
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(arguments.Has("--to-time") ? RestoreToTime(release, arguments, output)
                                             : RestoreFromSeries(release, arguments, output));
  // The mark spreads by itself, but only a reply confirms that a node has saved it.
  return Patience(std::chrono::seconds(timeout), &output).Retry([&] {
    absl::Status status;
    for (const std::string& pod : release.Pods())
      status.Update(release.Ask(pod, {"CLUSTER", "MARK-RESTORED"}).status());
    return status;
  });
}

}  // namespace skein::admin
