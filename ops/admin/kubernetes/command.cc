// skein-admin kubernetes: the table of actions, and the one that `helm test` runs.
#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/kubernetes/actions.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

// Uses the current password, so it also shows that a rotation has reached every node.
absl::Status RunReleaseTest(const Release& release, const Arguments& arguments, Output& output) {
  constexpr std::string_view kKey = "skein:helm-test";
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--timeout", 180, 0, 86400));
  ASSIGN_OR_RETURN(Access access, release.MakeAccess());
  ASSIGN_OR_RETURN(const Passwords passwords, release.ReadPasswords());
  access.password = passwords.current;
  RETURN_IF_ERROR(release.AwaitHealthy(access, std::chrono::seconds(timeout), output));

  Address address{arguments.Value("--service", release.domain), release.port};
  const std::string value = ops::TimeText(storage::WallClock());
  const Words write = {"SET", kKey, value, "EX", "60"};
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(address, access));
  ASSIGN_OR_RETURN(Connection * connection, cluster.Connect(address));
  ASSIGN_OR_RETURN(Reply reply, connection->Try(write));
  if (reply.IsError("MOVED")) {
    ASSIGN_OR_RETURN(address, Address::Parse(Split(reply.text, " ").back()));
    ASSIGN_OR_RETURN(connection, cluster.Connect(address));
    ASSIGN_OR_RETURN(reply, connection->Try(write));
  }
  const bool is_standby = reply.IsError("READONLY") && reply.text.find("standby cluster") != std::string::npos;
  if (!is_standby) RETURN_IF_ERROR(connection->Check(reply));
  ASSIGN_OR_RETURN(reply, connection->Call({"GET", kKey}));
  if (!is_standby && reply.text != value)
    return absl::InternalError(address.Text() + " did not return the value that was written");
  ASSIGN_OR_RETURN(reply, connection->Call({"CLUSTER", "INFO"}));
  for (const char* field : {"cluster_state", "cluster_slots_assigned", "cluster_known_nodes", "cluster_size"}) {
    output.Say(fmt::format("{}:{}", field, InfoField(reply.text, field)));
  }
  return absl::OkStatus();
}

struct KubernetesAction {
  std::string_view name;
  bool needs_pods;
  absl::Status (*run)(const Release&, const Arguments&, Output&);
};

constexpr KubernetesAction kKubernetesActions[] = {
    {"resize", true, RunResize},        {"roll", true, RunController},        {"secrets", false, WritePodSecrets},
    {"reload", false, WatchPodSecrets}, {"backup", true, RunScheduledBackup}, {"restore", true, RunInitialRestore},
    {"test", true, RunReleaseTest},     {"route", false, RunServiceRouter},   {"follow", true, RunFollower},
    {"await", false, AwaitController},  {"pre-stop", false, RunPreStopHook}};

absl::Status RunKubernetes(const Arguments& arguments, Output& output) {
  const std::string& name = arguments.operands()[0];
  const auto* const action = std::ranges::find(kKubernetesActions, name, &KubernetesAction::name);
  if (action == std::end(kKubernetesActions)) {
    return absl::InvalidArgumentError("unknown action " + Quote(name) + "; see --help");
  }
  std::vector<Option> unsupported = AccessOptions(Side::kTarget);
  unsupported.insert(unsupported.end(), {{"--dry-run", "", ""}, {"--json", "", ""}});
  for (const Option& option : unsupported) {
    if (arguments.Has(option.name)) return absl::InvalidArgumentError(option.name + " does not apply to this command");
  }
  ASSIGN_OR_RETURN(const Release release, Release::FromArguments(arguments));
  if (action->needs_pods && (release.domain.empty() || release.Pods().empty())) {
    return absl::InvalidArgumentError(name + " needs --domain and --set");
  }
  WarnOfStrayCharacters(release.ReadPasswords().value_or(Passwords()), output);
  return action->run(release, arguments, output);
}

}  // namespace

Command KubernetesCommand() {
  return {
      .name = "kubernetes",
      .operands = "ACTION",
      .min_operands = 1,
      .max_operands = 1,
      .summary = "the tasks that the Helm chart runs in its pods",
      .about =
          "Actions:\n"
          "  resize    drain and remove the pods beyond the sizes of --set\n"
          "  roll      the controller: keep restarting outdated pods, while all others are healthy\n"
          "  await     wait until the controller, the Deployment --name, has finished\n"
          "  pre-stop  delay the end of the pod $POD_NAME; if it is being removed, until it is drained\n"
          "  route     point --service at --pod whenever its node is the primary\n"
          "  secrets   write the node's ACL file from the mounted Secrets\n"
          "  reload    keep applying changed Secrets to the node of this pod\n"
          "  backup    add a backup to --folder, and delete the oldest ones\n"
          "  follow    archive every change in --folder, until it is stopped\n"
          "  restore   load a backup from --folder into the empty cluster, unless that was done before\n"
          "  test      check every node, then write and read a key\n\n"
          "Passwords and certificates come from --files. --dry-run and the options below it do not apply.\n",
      .options = {{"--files", "DIR", "where the Secrets are mounted (/etc/skein)"},
                  {"--domain", "NAME", "the DNS name of the headless Service"},
                  {"--set", "NAME=PODS", "a StatefulSet and its size; repeatable"},
                  {"--replicas", "N", "the replicas of each primary (0)"},
                  {"--port", "PORT", "the client port of the pods (6379)"},
                  {"--primaries", "N", "resize, roll: the new number of primaries"},
                  {"--grace", "SECONDS", "how long drained or terminating pods keep serving clients (10)"},
                  {"--selector", "LABELS", "roll: the labels of the pods"},
                  {"--only", "NAME", "roll: restart only the pods of this StatefulSet"},
                  {"--watch", "CHECKSUM", "roll: the checksum of the StatefulSets that it controls"},
                  {"--batch-size", "N", "roll: the most pods to restart at once; 0: as many as is safe (1)"},
                  {"--stop-timeout", "SECONDS", "roll: the grace period of the pods that it deletes (their own)"},
                  {"--resize-job", "LABELS", "roll: do not resize while a pod with these labels runs"},
                  {"--set-sizes", "", "roll: give the StatefulSets the sizes of --set, after any drain"},
                  {"--secret", "NAME", "roll: the Secret for --generate"},
                  {"--generate", "KEY", "roll: give this key a random value if it has none; repeatable"},
                  {"--first-set", "NAME", "pre-stop: the StatefulSet that has pods at every size of the release"},
                  {"--folder", "DIR", "for generated files, or the folder or S3 URL of the backups"},
                  {"--interval", "SECONDS", "reload: the time between checks (10)"},
                  {"--keep", "N", "backup: how many backups to keep (7)"},
                  {"--shared-state", "", "backup: include the shared users and settings"},
                  {"--keep-hours", "HOURS", "follow: how far back a restore must reach (no limit)"},
                  {"--snapshot-hours", "HOURS", "follow: the time between snapshots (24)"},
                  {"--to-time", "TIME", "restore: load what follow has archived, as of this time"},
                  {"--cluster-name", "NAME", "restore: the cluster, if several were archived at that time"},
                  {"--name", "NAME", "restore: the backup to load (the newest); roll, await: the Deployment"},
                  {"--service", "NAME", "test, route: the Service of the clients"},
                  {"--pod", "NAME", "route: the name of this pod"},
                  {"--account", "DIR", "where the service account is mounted"},
                  {"--timeout", "SECONDS",
                   "test, restore: the longest wait for a healthy cluster (180, 3600); resize: for progress (600)"}},
      .examples = {"skein-admin kubernetes test --domain kv-skein-nodes --set kv-skein=6 --replicas 1"},
      .run = RunKubernetes};
}

}  // namespace skein::admin
