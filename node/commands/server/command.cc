// The rows of COMMAND.
#include "node/commands/server/command.h"

#include "node/commands/families.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kFlags = kFlagLoading | kFlagStale;

constexpr CommandSpec kSubcommandRows[] = {
    OnSession("count", 2, kFlags, kAclConnection, RunCommandCount),
    OnSession("docs", -2, kFlags, kAclConnection, RunCommandDocs),
    OnSession("getkeys", -3, kFlags, kAclConnection, RunCommandGetkeys),
    OnSession("getkeysandflags", -3, kFlags, kAclConnection, RunCommandGetkeysandflags),
    OnSession("help", 2, kFlags, kAclConnection, RunCommandHelp),
    OnSession("info", -2, kFlags, kAclConnection, RunCommandInfo),
    OnSession("list", -2, kFlags, kAclConnection, RunCommandList),
};
constexpr auto kSubcommands = SubcommandsOf("command", kSubcommandRows);

// A container that also runs by itself.
constexpr CommandSpec kCommandCommands[] = {
    {.name = "command",
     .arity = -1,
     .flags = kFlags,
     .acl = kAclConnection,
     .scope = Scope::kSession,
     .run = RunCommand,
     .subcommands = kSubcommands},
};

}  // namespace

std::span<const CommandSpec> CommandCommands() { return kCommandCommands; }

}  // namespace skein::node
