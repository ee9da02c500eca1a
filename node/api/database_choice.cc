#include "node/api/database_choice.h"

#include <algorithm>
#include <string_view>

#include "fmt/format.h"
#include "node/util/numbers.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

bus::DatabasePlacement PlacementOfDatabase(const bus::Topology* topology, uint32_t db) {
  if (topology == nullptr || topology->unsharded) return {};
  return topology->databases.Of(storage::DatabaseNumber(db));
}

}  // namespace

uint32_t CurrentDatabaseId(const bus::Topology* topology, uint32_t db) {
  return PlacementOfDatabase(topology, db).whole ? storage::WholeId(db) : storage::DatabaseNumber(db);
}

bool IsDatabaseChanging(const bus::Topology* topology, uint32_t db) {
  return PlacementOfDatabase(topology, db).changing();
}

bool IsDatabaseOpen(const bus::Topology* topology, uint32_t id) {
  const bus::DatabasePlacement placement = PlacementOfDatabase(topology, id);
  return !placement.changing() && placement.whole == storage::IsWhole(id);
}

std::optional<uint32_t> WholeDatabaseIn(const bus::Topology& topology, uint16_t slot) {
  for (const bus::DatabasePlacement& placement : topology.databases.all()) {
    if ((placement.whole || placement.changing()) && storage::WholeSlot(placement.database) == slot)
      return placement.database;
  }
  return std::nullopt;
}

bool CoversDatabase(const CommandSpec& spec) {
  constexpr std::string_view kNames[] = {"dbsize", "flushdb", "keys", "randomkey", "scan"};
  return spec.scope == Scope::kAllShards && std::ranges::count(kNames, std::string_view(spec.name)) != 0;
}

std::string ClosedDatabaseError(const bus::Topology* topology, uint32_t id) {
  if (IsDatabaseChanging(topology, id)) return kDatabaseChanging;
  // A node that has started from an old directory learns of the change only from the other members.
  if (topology == nullptr || !topology->ok || PlacementOfDatabase(topology, id).change == 0)
    return "CLUSTERDOWN The cluster is down";
  const uint32_t number = storage::DatabaseNumber(id);
  if (storage::IsWhole(id)) return fmt::format("ERR Database {} is no longer whole: select it again", number);
  return fmt::format("ERR Database {} has been made whole: send the command again, to the proxy-port of any node",
                     number);
}

std::string UnavailableDatabaseError(uint32_t number) {
  return fmt::format(
      "ERR DB index is out of range: run 'skein-admin database HOST:PORT {0} whole' to use database {0} like a "
      "standalone server, or raise cluster-databases to shard it",
      number);
}

const char* CheckDatabaseChange(const bus::Topology* topology, uint32_t id, uint32_t number) {
  if (number == storage::DatabaseNumber(id)) return nullptr;
  if (storage::IsWhole(id) || PlacementOfDatabase(topology, number).whole)
    return "ERR A command, script or transaction cannot use a whole database together with another database";
  return IsDatabaseChanging(topology, number) ? kDatabaseChanging : nullptr;
}

const char* CheckQueuedSelect(const bus::Topology* topology, uint32_t id, const CommandSpec& spec, Args argv) {
  int64_t number = 0;
  if (spec.scope != Scope::kSession || std::string_view(spec.name) != "select" || !ParseInt64(argv[1], &number) ||
      number < 0 || number > UINT16_MAX) {
    return nullptr;
  }
  return CheckDatabaseChange(topology, id, static_cast<uint32_t>(number));
}

}  // namespace skein::node
