// The server family: server.cc has the table and the small commands, and server_NAME.cc the others. INFO's larger
// sections are in *_info.cc. All run on the client's loop; figures of other loops and shards are gathered
// (server_figures.h). Source: the Redis documentation of each command.
#ifndef SKEIN_NODE_COMMANDS_SERVER_SERVER_H_
#define SKEIN_NODE_COMMANDS_SERVER_SERVER_H_

#include <span>

#include "node/api/command.h"

namespace skein::node {

// acl.cc. Disconnects the clients and replicas of deleted users, and subscribers that have lost a channel. The clients
// in `waiting` get their replies first.
void ReviewClients(Node& node, Loop& loop, std::span<const uint64_t> waiting);
// ACL LOAD. With `merge` and shared users, it applies only what has changed in the file.
void LoadAclFile(Call& call, bool merge);

void RunInfo(Call& call);
void RunDebug(Call& call);

std::span<const CommandSpec> CommandlogSubcommands();
std::span<const CommandSpec> ConfigSubcommands();
std::span<const CommandSpec> HotkeysSubcommands();
std::span<const CommandSpec> LatencySubcommands();
std::span<const CommandSpec> MemorySubcommands();
std::span<const CommandSpec> SlowlogSubcommands();
std::span<const CommandSpec> AclSubcommands();

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_SERVER_H_
