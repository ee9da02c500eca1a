// skein-admin acl: compares and changes the users of all nodes.
#include <algorithm>
#include <span>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/data/command_table.h"
#include "ops/admin/node_set.h"
#include "ops/admin/redaction.h"

namespace skein::admin {
namespace {

absl::Status ShowUsers(const Arguments& arguments, bool only_differences, Output& output) {
  ASSIGN_OR_RETURN(NodeSet nodes, NodeSet::Open(arguments));
  std::map<std::string, SecretLabels> labels;  // by user
  const auto read = [&labels](Connection& connection) -> absl::StatusOr<Settings> {
    ASSIGN_OR_RETURN(const Reply lines, connection.Call({"ACL", "LIST"}));
    Settings users;
    for (const Reply& line : lines.elements) {
      const std::vector<std::string_view> words = Split(line.text, " ");  // user NAME RULE...
      if (words.size() < 3) return absl::InternalError(connection.address().Text() + ": invalid line in ACL LIST");
      const std::string name(words[1]);
      users[name] = RedactAclRules(line.text.substr(words[2].data() - line.text.data()), &labels[name]);
    }
    return users;
  };
  return nodes.Show(read, only_differences, output);
}

absl::Status WithoutPasswords(const absl::Status& status) {
  return WithMessage(status, RedactAclError(Message(status)));
}

// ACL SETUSER checks its rules in order and applies all or none. So with an invalid rule at the end, the node validates
// the others against its own commands and users, and changes nothing.
absl::Status ValidateRules(Connection& connection, Words command, bool last_is_secret) {
  const std::string last(command.back());
  command.emplace_back("skein-admin-validation");
  ASSIGN_OR_RETURN(const Reply reply, connection.Try(command));
  if (!reply.is_error()) return absl::InternalError(connection.address().Text() + " has accepted an invalid rule");
  const bool only_the_probe_failed = reply.text.find("modifier 'skein-admin-validation'") != std::string::npos;
  const bool is_password_rule = last.find_first_of("<>#!") == 0;
  if (last_is_secret && !is_password_rule &&
      reply.text.find("modifier '" + last.substr(0, last.find_first_of("\r\n"))) != std::string::npos &&
      !only_the_probe_failed) {
    return absl::AbortedError(connection.address().Text() +
                              ": standard input is not a valid ACL rule; put > before a password");
  }
  return only_the_probe_failed ? absl::OkStatus() : WithoutPasswords(connection.Check(reply));
}

// Whether the last of the rules `on`, `off` and `reset` disables the user. A selector can contain none of them.
bool Disables(std::span<const std::string> rules) {
  bool disables = false;
  for (const std::string& rule : rules) {
    const std::string word = Lowercase(rule);
    if (word == "on" || word == "off" || word == "reset") disables = word != "on";
  }
  return disables;
}

// The nodes would close the tool's connections, so it could neither save the change nor confirm it.
absl::Status RefuseOwnUser(Connection& connection, const std::string& user) {
  ASSIGN_OR_RETURN(const Reply own, connection.Try({"ACL", "WHOAMI"}));
  if (own.is_error() || own.text != user) return absl::OkStatus();
  return absl::AbortedError(connection.address().Text() + ": cannot disable " + Quote(user) +
                            ": log in as another user");
}

// `users` are to be deleted. The command is checked by deleting the default user, which is always refused.
absl::Status ValidateDeletion(Connection& connection, const std::vector<std::string>& users) {
  ASSIGN_OR_RETURN(const Reply reply, connection.Try({"ACL", "DELUSER", "default"}));
  if (!reply.IsError("ERR") || reply.text.find("'default'") == std::string::npos) return connection.Check(reply);
  ASSIGN_OR_RETURN(const Reply own, connection.Call({"ACL", "WHOAMI"}));
  for (const std::string& user : users) {
    if (user != "default" && user != own.text) continue;
    return absl::AbortedError(
        connection.address().Text() + ": cannot delete " + Quote(user) +
        (user == "default" ? ": as another user, disable it with setuser default off" : ": log in as another user"));
  }
  return absl::OkStatus();
}

absl::Status ChangeUsers(const Arguments& arguments, bool deleting, const std::vector<std::string>& operands,
                         Output& output) {
  ASSIGN_OR_RETURN(NodeSet nodes, NodeSet::Open(arguments));
  Words command = {"ACL", deleting ? "DELUSER" : "SETUSER"};
  command.insert(command.end(), operands.begin(), operands.end());
  ASSIGN_OR_RETURN(const bool shared, nodes.SharesState());
  if (shared && SelectsNodes(arguments)) {
    return absl::InvalidArgumentError(
        "with cluster-shared-state, all nodes have the same users: omit --only and --skip");
  }
  const bool save = !shared && arguments.Has("--save");
  std::map<Address, bool> has_acl_file;
  Change change;
  change.users.insert(operands.begin(), deleting ? operands.end() : operands.begin() + 1);
  change.validate = [&](Connection& connection) -> absl::Status {
    RETURN_IF_ERROR(deleting ? ValidateDeletion(connection, operands)
                             : ValidateRules(connection, command, arguments.Has("-x")));
    if (!deleting && Disables(std::span(operands).subspan(1))) RETURN_IF_ERROR(RefuseOwnUser(connection, operands[0]));
    if (!save) return absl::OkStatus();
    ASSIGN_OR_RETURN(has_acl_file[connection.address()], HasAclFile(connection));
    return has_acl_file[connection.address()] ? absl::OkStatus() : CheckHasConfigFile(connection);
  };
  int64_t most_deleted = 0;
  change.apply = [&](Connection& connection) {
    const absl::StatusOr<Reply> reply = connection.Call(command);
    if (reply.ok() && deleting) most_deleted = std::max(most_deleted, reply->integer);
    return WithoutPasswords(reply.status());
  };
  if (save) {
    change.save = [&has_acl_file](Connection& connection) {
      return connection.Call(has_acl_file[connection.address()] ? Words{"ACL", "SAVE"} : Words{"CONFIG", "REWRITE"})
          .status();
    };
  }
  const bool dry_run = arguments.dry_run();
  RETURN_IF_ERROR(shared ? nodes.ApplyShared(change, dry_run, output) : nodes.Apply(change, dry_run, output));
  if (!dry_run && deleting && most_deleted < std::ssize(operands)) {
    output.Warn("warning: not all of these users existed; check their names with the action list");
  }
  if (!dry_run && !shared) nodes.WarnOfReplicaLockout({}, output);
  return absl::OkStatus();
}

// ">$(cat FILE)" gives such a rule if the file is missing, or has only white space or a byte order mark.
bool AddsBlankPassword(std::string_view rule) {
  return rule.starts_with('>') && rule.find_first_not_of(" \t\r\n\xef\xbb\xbf", 1) == std::string_view::npos;
}

absl::Status RunAcl(const Arguments& arguments, Output& output) {
  const std::string action = ActionOf(arguments);
  ASSIGN_OR_RETURN(const std::vector<std::string> operands, ActionOperands(arguments));
  if ((action == "setuser" || action == "deluser") && !operands.empty()) {
    // Such a name is a password rule after a forgotten name, and would be shown by every listing.
    if (operands[0].starts_with('>') || operands[0].starts_with('<')) {
      return absl::InvalidArgumentError("the user's name must come before the rules");
    }
    // On the command line, "<" remains the way to remove an empty password.
    if (std::ranges::any_of(operands, AddsBlankPassword) || (arguments.Has("-x") && operands.back() == "<")) {
      return absl::InvalidArgumentError("the password is empty; check the file or variable that it comes from");
    }
    for (const std::string_view word : operands) {
      const bool password = word.starts_with('>') || word.starts_with('<');
      WarnOfStrayCharacters(password ? "the password" : "a name or rule", word.substr(password ? 1 : 0), output);
    }
    return ChangeUsers(arguments, action == "deluser", operands, output);
  }
  if ((action == "diff" || action == "list") && operands.empty()) {
    if (arguments.Has("--save")) return absl::InvalidArgumentError("--save applies only to setuser or deluser");
    return ShowUsers(arguments, action == "diff", output);
  }
  return absl::InvalidArgumentError("expected diff, list, setuser NAME RULE... or deluser NAME... after HOST:PORT");
}

}  // namespace

Command AclCommand() {
  return {.name = "acl",
          .operands = "HOST:PORT [ACTION]",
          .min_operands = 1,
          .max_operands = Command::kAnyNumber,
          .summary = "compare or change the users of all nodes",
          .about =
              "Actions:\n"
              "  diff                   show the users that differ, and exit with 1 if any do (the default)\n"
              "  list                   show all users\n"
              "  setuser NAME RULE...   validate the rules on every node, then apply them\n"
              "  deluser NAME...        delete users\n\n"
              "If a node fails during a change, the command stops and lists the nodes that have changed. Passwords\n"
              "and their hashes are never shown. With cluster-shared-state, one node changes and saves the users of\n"
              "all, including those that are down.\n",
          .options = NodeSet::Options(),
          .examples = {"skein-admin acl 127.0.0.1:7000 setuser app on '~app:*' +@read -x --save <password-rule"},
          .run = RunAcl};
}

}  // namespace skein::admin
