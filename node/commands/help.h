// The reply of the HELP subcommands.
#ifndef SKEIN_NODE_COMMANDS_HELP_H_
#define SKEIN_NODE_COMMANDS_HELP_H_

#include <span>
#include <string>
#include <string_view>

#include "node/api/call.h"

namespace skein::node {

// A usage line, `lines`, and HELP itself; as status replies, as Redis gives them.
inline void ReplyHelp(Call& call, std::string_view name, std::span<const std::string_view> lines) {
  call.reply->Array(lines.size() + 3);
  call.reply->Status(std::string(name) + " <subcommand> [<argument> ...], where <subcommand> is one of:");
  for (std::string_view line : lines) call.reply->Status(line);
  call.reply->Status("HELP");
  call.reply->Status("    Show this list.");
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_HELP_H_
