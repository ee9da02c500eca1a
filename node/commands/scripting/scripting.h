// What the commands on scripts (scripting.cc) and on functions (scripting_function.cc) share.
#ifndef SKEIN_NODE_COMMANDS_SCRIPTING_SCRIPTING_H_
#define SKEIN_NODE_COMMANDS_SCRIPTING_SCRIPTING_H_

#include <span>

#include "node/api/command.h"

namespace skein::node {

std::span<const CommandSpec> FunctionSubcommands();

// The part of SCRIPT KILL and FUNCTION KILL that runs on every loop.
void KillRunning(Call& call, bool functions);
// Whether nothing follows the subcommand but SYNC or ASYNC.
bool HasFlushMode(Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SCRIPTING_SCRIPTING_H_
