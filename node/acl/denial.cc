#include "node/acl/denial.h"

#include "node/api/command_words.h"
#include "node/config/text.h"
#include "node/util/words.h"

namespace skein::node {

std::string Denial::Object(const CommandSpec& spec, Args argv) const {
  return position == 0 ? FullName(spec) : std::string(argv[position]);
}

std::string Denial::Explain(std::string_view user, const CommandSpec& spec, Args argv) const {
  const std::string prefix = Cat("User ", user, " has no permissions to ");
  if (reason == Reason::kCommand) return Cat(prefix, "run the '", FullName(spec), "' command");
  if (reason == Reason::kDatabase) return Cat(prefix, "access database", position == 0 ? "" : Cat(" ", argv[position]));
  if (position == 0) return Cat(prefix, "read all keys, which the '", FullName(spec), "' command would copy");
  return Cat(prefix, "access the '", argv[position], reason == Reason::kChannel ? "' channel" : "' key");
}

std::string Denial::Error(std::string_view user, const CommandSpec& spec, Args argv, AclContext context) const {
  if (reason == Reason::kSortPattern) {
    return Cat("ERR ", IsWord(argv[position - 1], "by") ? "BY" : "GET",
               " option of SORT denied due to insufficient ACL permissions.");
  }
  if (context == AclContext::kExec) {
    return Cat(
        "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command "
        "is no longer allowed for the following reason: no permission to ",
        reason == Reason::kCommand   ? "execute the command or subcommand"
        : reason == Reason::kKey     ? "touch the specified keys"
        : reason == Reason::kChannel ? "access one of the channels used as arguments"
                                     : "access the database");
  }
  const bool names_command = reason == Reason::kCommand || (reason == Reason::kKey && position == 0);
  const std::string text = names_command                ? Explain(user, spec, argv)
                           : reason == Reason::kKey     ? "No permissions to access a key"
                           : reason == Reason::kChannel ? "No permissions to access a channel"
                                                        : "No permissions to access database";
  return Cat(context == AclContext::kScript ? "ERR ACL failure in script: " : "NOPERM ", text);
}

}  // namespace skein::node
