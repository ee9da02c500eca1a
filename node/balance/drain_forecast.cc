#include "node/balance/drain_forecast.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include "fmt/format.h"
#include "node/balance/planner.h"
#include "node/migration/messages.h"
#include "node/util/group_memory.h"

namespace skein::node {

DrainForecast ForecastDrain(const bus::Topology& cluster, const WeightedPlan& plan, SlotMigrations& migrations) {
  for (const WeightedPlan::DatabaseMove& move : plan.DatabaseMoves()) {
    if (move.fits) continue;
    return {.refusal =
                fmt::format("the rest of the cluster {}: whole database {} takes {}, and no single primary can take "
                            "that much within {}% of maxmemory. {}",
                            kNoRoom, move.number, MemoryText(move.bytes), GroupMemory::kUsablePercent, kNoRoomAdvice),
            .fullest_id = cluster.nodes[move.to].id()};
  }
  const std::vector<MemoryReport> reports = migrations.MemoryOfGroups(cluster);
  DrainForecast forecast;
  uint64_t room = 0, least_room = GroupMemory::kUnlimited, data = 0;
  for (const bus::NodeIndex target : DrainTargets(cluster)) {
    const MemoryReport& report = reports[target];
    const uint64_t own_room = report.memory.value_or(GroupMemory()).Room();
    if (report.current && own_room == GroupMemory::kUnlimited) return {};
    forecast.ready = forecast.ready && report.current;
    if (own_room == GroupMemory::kUnlimited) continue;
    room += own_room;
    if (own_room >= least_room) continue;
    least_room = own_room;
    forecast.fullest_id = cluster.nodes[target].id();
  }
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    if (cluster.nodes[i].stage != bus::GroupStage::kDraining || cluster.nodes[i].slot_count == 0) continue;
    const MemoryReport& report = reports[i];
    forecast.ready = forecast.ready && report.current;
    data += report.data;
  }
  if (forecast.ready && data > room) {
    forecast.refusal = fmt::format(
        "the rest of the cluster {}: they take {}, and the other primaries can take {} within {}% of maxmemory. {}",
        kNoRoom, MemoryText(data), MemoryText(room), GroupMemory::kUsablePercent, kNoRoomAdvice);
  }
  return forecast;
}

}  // namespace skein::node
