// Which database ID (storage/base/database_id.h) a number stands for, and the errors about whole databases. Pure.
// A null topology is that of a standalone node, which has no whole databases.
#ifndef SKEIN_NODE_API_DATABASE_CHOICE_H_
#define SKEIN_NODE_API_DATABASE_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "bus/api/topology.h"
#include "node/api/call.h"
#include "node/api/command.h"

namespace skein::node {

inline constexpr char kDatabaseChanging[] =
    "TRYAGAIN The database is being made whole or sharded: see CLUSTER DATABASE LIST";

// The ID under which the database now has its keys. `db` is its number or either of its IDs.
uint32_t CurrentDatabaseId(const bus::Topology* topology, uint32_t db);
bool IsDatabaseChanging(const bus::Topology* topology, uint32_t db);
// Whether commands may use this ID.
bool IsDatabaseOpen(const bus::Topology* topology, uint32_t id);
// The number of the database that lives in the slot, or is about to.
std::optional<uint32_t> WholeDatabaseIn(const bus::Topology& topology, uint16_t slot);

// Whether a command without keys works on all keys of the selected database, as DBSIZE does.
bool CoversDatabase(const CommandSpec& spec);

// The error for an ID that is not open.
std::string ClosedDatabaseError(const bus::Topology* topology, uint32_t id);
// The error on proxy-port for a database that is neither whole nor below cluster-databases.
std::string UnavailableDatabaseError(uint32_t number);
// The error if a command, script or transaction in the database `id` may not also use `number`, or else null.
const char* CheckDatabaseChange(const bus::Topology* topology, uint32_t id, uint32_t number);
// Applies CheckDatabaseChange to a command of a transaction, if that command is SELECT.
const char* CheckQueuedSelect(const bus::Topology* topology, uint32_t id, const CommandSpec& spec, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_API_DATABASE_CHOICE_H_
