// The table of all commands.
#ifndef SKEIN_NODE_COMMANDS_TABLE_H_
#define SKEIN_NODE_COMMANDS_TABLE_H_

#include <span>
#include <string_view>

#include "node/api/command.h"

namespace skein::node {

// Looks up a command or subcommand; null if it is unknown. For an unknown subcommand, returns the container.
// Case-insensitive; no allocation; any thread.
const CommandSpec* FindCommand(Args argv);
// The command of this name, as COMMAND INFO takes it: "get", "object|freq". Null if there is none.
const CommandSpec* FindCommandByName(std::string_view name);
// All commands, containers not expanded.
std::span<const CommandSpec* const> AllCommands();

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_TABLE_H_
