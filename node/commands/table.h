// The table of all commands.
#ifndef SKEIN_NODE_COMMANDS_TABLE_H_
#define SKEIN_NODE_COMMANDS_TABLE_H_

#include <span>
#include <string_view>

#include "node/api/command.h"

namespace skein::node {

// The command of these words (container subcommands resolved), or null. Case-insensitive; no allocation; any thread.
// For a container with an unknown subcommand the container's own row is returned.
const CommandSpec* FindCommand(Args argv);
// The command of this name, as COMMAND INFO takes it: "get", "object|freq". Null if there is none.
const CommandSpec* FindCommandByName(std::string_view name);
// All commands, containers not expanded.
std::span<const CommandSpec* const> AllCommands();

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_TABLE_H_
