// The command families. Each stands in a file of its own; node/commands/table.cc joins them into the one table.
#ifndef SKEIN_NODE_COMMANDS_FAMILIES_H_
#define SKEIN_NODE_COMMANDS_FAMILIES_H_

#include <span>
#include <vector>

#include "node/api/command.h"
#include "storage/modules/registry.h"

namespace skein::node {

std::span<const CommandSpec> StringCommands();         // string.cc
std::span<const CommandSpec> BitmapCommands();         // bitmap.cc
std::span<const CommandSpec> HyperLogLogCommands();    // hyperloglog.cc
std::span<const CommandSpec> GeoCommands();            // geo.cc
std::span<const CommandSpec> HashCommands();           // hash.cc
std::span<const CommandSpec> ListCommands();           // list.cc
std::span<const CommandSpec> SetCommands();            // set.cc
std::span<const CommandSpec> SortedSetCommands();      // sorted_set.cc
std::span<const CommandSpec> StreamCommands();         // stream.cc
std::span<const CommandSpec> TransactionCommands();    // transaction.cc
std::span<const CommandSpec> GenericCommands();        // generic.cc
std::span<const CommandSpec> ExpireCommands();         // generic_expire_rows.cc
std::span<const CommandSpec> SerializationCommands();  // generic_dump.cc
std::span<const CommandSpec> WaitCommands();           // generic_wait.cc
std::span<const CommandSpec> ConnectionCommands();     // connection.cc
std::span<const CommandSpec> ServerCommands();         // server.cc
std::span<const CommandSpec> PersistenceCommands();    // persistence.cc
std::span<const CommandSpec> PubsubCommands();         // pubsub.cc
std::span<const CommandSpec> ScriptingCommands();      // scripting.cc
std::span<const CommandSpec> SearchCommands();         // search.cc
std::span<const CommandSpec> ReplicationCommands();    // replication.cc
std::span<const CommandSpec> ClusterCommands();        // cluster.cc
std::span<const CommandSpec> StandbyCommands();        // standby.cc
std::span<const CommandSpec> CommandCommands();        // command.cc: COMMAND itself

// Those of module types, such as BloomCommands.
#define SKEIN_MODULE_FAMILY(Name, ...) std::span<const CommandSpec> Name##Commands();
SKEIN_MODULES(SKEIN_MODULE_FAMILY)
#undef SKEIN_MODULE_FAMILY

// The families that need sessions or the bus: node_families.cc.
std::vector<std::span<const CommandSpec>> NodeFamilies();

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_FAMILIES_H_
