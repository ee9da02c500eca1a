// skein-admin config: compares and changes the directives of all nodes.
#include <algorithm>
#include <set>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/data/command_table.h"
#include "ops/admin/node_set.h"
#include "ops/admin/redaction.h"

namespace skein::admin {
namespace {

// Directives that say how one particular node is reached.
bool IdentifiesNode(std::string_view name) {
  return name == "cluster-announce-ip" || name == "cluster-announce-hostname" ||
         name == "cluster-announce-human-nodename" || name.starts_with("cluster-announce-client-ipv");
}

// Directives that are expected to differ, and older names of others.
bool IsLeftOutOfDiff(std::string_view name) {
  constexpr std::string_view kPerNode[] = {"port",
                                           "bind",
                                           "bind-source-addr",
                                           "dir",
                                           "pidfile",
                                           "logfile",
                                           "unixsocket",
                                           "replicaof",
                                           "replica-announce-ip",
                                           "cluster-config-file",
                                           "cluster-witness",
                                           "cluster-announce-machine",
                                           "availability-zone"};
  return std::ranges::count(kPerNode, name) != 0 || name.ends_with("-port") || IdentifiesNode(name) ||
         name.find("slave") != std::string_view::npos;
}

absl::Status ShowDirectives(const Arguments& arguments, const std::vector<std::string>& patterns, bool only_differences,
                            Output& output) {
  ASSIGN_OR_RETURN(NodeSet nodes, NodeSet::Open(arguments));
  Words command = {"CONFIG", "GET"};
  command.insert(command.end(), patterns.begin(), patterns.end());
  if (patterns.empty()) command.emplace_back("*");
  SecretLabels labels;
  const auto read = [&](Connection& connection) -> absl::StatusOr<Settings> {
    ASSIGN_OR_RETURN(const Reply reply, connection.Call(command));
    Settings settings;
    for (size_t i = 0; i < reply.elements.size(); i += 2) {
      const std::string name = Lowercase(reply.At(i).text);
      const std::string& value = reply.At(i + 1).text;
      if (patterns.empty() && IsLeftOutOfDiff(name)) continue;
      settings[name] = IsSecretDirective(name) && !value.empty() ? labels.Label(value) : value;
    }
    return settings;
  };
  return nodes.Show(read, only_differences, output);
}

// CONFIG SET checks its pairs in order and applies all or none. So with an invalid pair at the end, the node validates
// the others by the rules of its own release and changes nothing. It checks combinations and files only when applying.
absl::Status ValidateDirectives(Connection& connection, Words command) {
  constexpr std::string_view kIntegerDirectives[] = {"maxmemory-samples", "tcp-keepalive",  "slowlog-max-len",
                                                     "acllog-max-len",    "lfu-log-factor", "lfu-decay-time"};
  const auto* const probe = std::ranges::find_if(
      kIntegerDirectives, [&command](std::string_view name) { return std::ranges::count(command, name) == 0; });
  if (probe == std::end(kIntegerDirectives)) return absl::AbortedError("set fewer directives at a time");
  command.insert(command.end(), {*probe, "skein-admin-validation"});
  ASSIGN_OR_RETURN(const Reply reply, connection.Try(command));
  if (!reply.is_error()) return absl::InternalError(connection.address().Text() + " has accepted an invalid directive");
  const bool only_the_probe_failed = reply.text.find(fmt::format("argument '{}') - ", *probe)) != std::string::npos;
  if (only_the_probe_failed) return absl::OkStatus();
  // The unknown name may be part of a password that has spaces and was not quoted.
  if (reply.text.starts_with("ERR Unknown option") && std::ranges::any_of(command, IsSecretDirective)) {
    return absl::AbortedError(connection.address().Text() + ": unknown directive; quote a value that contains spaces");
  }
  return connection.Check(reply);
}

bool AffectsReplicaLogin(std::string_view name) {
  return name == "requirepass" || name == "masterauth" || name == "masteruser" || name == "primaryauth" ||
         name == "primaryuser";
}

absl::Status SaveDirectives(Connection& connection, bool new_password) {
  RETURN_IF_ERROR(connection.Call({"CONFIG", "REWRITE"}).status());
  if (!new_password) return absl::OkStatus();
  // An ACL file overrides requirepass at startup. CONFIG REWRITE does not update it in Redis or Valkey.
  ASSIGN_OR_RETURN(const bool has_acl_file, HasAclFile(connection));
  return has_acl_file ? connection.Call({"ACL", "SAVE"}).status() : absl::OkStatus();
}

absl::Status SetOnEachNode(NodeSet& nodes, const Arguments& arguments, const std::vector<std::string>& pairs,
                           bool warns_of_lockout, Output& output) {
  Settings credentials;
  for (size_t i = 0; i < pairs.size(); i += 2) {
    if (AffectsReplicaLogin(pairs[i])) credentials[pairs[i]] = pairs[i + 1];
    if (nodes.size() > 1 && IdentifiesNode(pairs[i]) && !pairs[i + 1].empty()) {
      return absl::InvalidArgumentError(pairs[i] + " must differ between nodes: choose one with --only");
    }
  }
  Words command = {"CONFIG", "SET"};
  command.insert(command.end(), pairs.begin(), pairs.end());
  const bool save = arguments.Has("--save");
  Change change;
  change.validate = [&](Connection& connection) {
    RETURN_IF_ERROR(ValidateDirectives(connection, command));
    return save ? CheckHasConfigFile(connection) : absl::OkStatus();
  };
  change.apply = [&command](Connection& connection) { return connection.Call(command).status(); };
  if (save)
    change.save = [&](Connection& connection) {
      return SaveDirectives(connection, credentials.contains("requirepass"));
    };
  RETURN_IF_ERROR(nodes.Apply(change, arguments.dry_run(), output));
  if (warns_of_lockout && !credentials.empty()) nodes.WarnOfReplicaLockout(credentials, output);
  return absl::OkStatus();
}

// Any directives that cannot be shared, such as masterauth, are set on each node first.
absl::Status SetShared(NodeSet& nodes, const Arguments& arguments, const std::vector<std::string>& pairs,
                       Output& output) {
  ASSIGN_OR_RETURN(const std::set<std::string> shareable, nodes.SharedDirectives());
  std::vector<std::string> shared, own;
  for (size_t i = 0; i < pairs.size(); i += 2) {
    std::vector<std::string>& part = shareable.contains(pairs[i]) ? shared : own;
    part.insert(part.end(), {pairs[i], pairs[i + 1]});
  }
  if (shared.empty()) return SetOnEachNode(nodes, arguments, own, /*warns_of_lockout=*/false, output);
  Words probe = {"CONFIG", "SET"}, command = {"CLUSTER", "SHARED-STATE", "SET"};
  probe.insert(probe.end(), pairs.begin(), pairs.end());
  command.insert(command.end(), shared.begin(), shared.end());
  Change change;
  change.validate = [&](Connection& connection) { return ValidateDirectives(connection, probe); };
  if (std::ranges::count(shared, "requirepass") != 0) change.users.insert("default");
  change.apply = [&](Connection& connection) { return connection.Call(command).status(); };
  if (!own.empty()) {
    if (output.json())
      return absl::InvalidArgumentError("with --json, set " + own[0] + " separately: it is not shared");
    RETURN_IF_ERROR(nodes.ValidateOnEntry(change));
    output.Say("Directives that each node keeps for itself:");
    RETURN_IF_ERROR(SetOnEachNode(nodes, arguments, own, /*warns_of_lockout=*/false, output));
    output.Say("Shared directives:");
  }
  return nodes.ApplyShared(change, arguments.dry_run(), output);
}

absl::Status SetDirectives(const Arguments& arguments, std::vector<std::string> pairs, Output& output) {
  if (pairs.empty() || pairs.size() % 2 != 0) {
    return absl::InvalidArgumentError("set takes pairs of NAME and VALUE; quote a value that contains spaces");
  }
  for (size_t i = 0; i < pairs.size(); i += 2) {
    pairs[i] = Lowercase(pairs[i]);
    // The node splits cluster-secret at white space, and refuses other stray characters.
    if (IsSecretDirective(pairs[i]) && pairs[i] != "cluster-secret") {
      // An unknown name may be part of a password that has spaces and was not quoted.
      const bool known = AffectsReplicaLogin(pairs[i]);
      WarnOfStrayCharacters(known ? "the value of " + pairs[i] : "a secret value", pairs[i + 1], output);
    }
  }
  ASSIGN_OR_RETURN(NodeSet nodes, NodeSet::Open(arguments));
  ASSIGN_OR_RETURN(const bool shares, nodes.SharesState());
  if (shares && !SelectsNodes(arguments)) return SetShared(nodes, arguments, pairs, output);
  if (shares && std::ranges::count(pairs, "requirepass") != 0) {
    return absl::InvalidArgumentError(
        "with cluster-shared-state, requirepass applies to all nodes: omit --only and --skip");
  }
  return SetOnEachNode(nodes, arguments, pairs, /*warns_of_lockout=*/!shares, output);
}

absl::Status RunConfig(const Arguments& arguments, Output& output) {
  const std::string action = ActionOf(arguments);
  ASSIGN_OR_RETURN(const std::vector<std::string> operands, ActionOperands(arguments));
  if (action == "set") return SetDirectives(arguments, operands, output);
  if (arguments.Has("--save")) return absl::InvalidArgumentError("--save applies only to set");
  if (action == "diff" || (action == "get" && !operands.empty())) {
    return ShowDirectives(arguments, operands, action == "diff", output);
  }
  return absl::InvalidArgumentError("expected diff [PATTERN...], get PATTERN... or set NAME VALUE... after HOST:PORT");
}

}  // namespace

Command ConfigCommand() {
  return {
      .name = "config",
      .operands = "HOST:PORT [ACTION]",
      .min_operands = 1,
      .max_operands = Command::kAnyNumber,
      .summary = "compare or change the directives of all nodes",
      .about =
          "Actions:\n"
          "  diff [PATTERN...]   show the directives that differ, and exit with 1 if any do (the default)\n"
          "  get PATTERN...      show the matching directives\n"
          "  set NAME VALUE...   validate the change on every node, then apply it\n\n"
          "Without a pattern, diff leaves out ports, addresses and paths that belong to one node. If a node fails\n"
          "during set, the command stops and lists the nodes that have changed. Secrets are never shown.\n"
          "With cluster-shared-state, set also reaches nodes that are down or join later, and needs no --save. That\n"
          "does not apply to addresses, paths and secrets, or with --only or --skip.\n",
      .options = NodeSet::Options(),
      .examples = {"skein-admin config 127.0.0.1:7000 set maxmemory 4gb --save"},
      .run = RunConfig};
}

}  // namespace skein::admin
