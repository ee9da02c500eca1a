#include "node/balance/drain_admission.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include "fmt/format.h"
#include "node/balance/planner.h"
#include "node/migration/messages.h"
#include "node/util/drain_forecast.h"
#include "node/util/group_memory.h"

namespace skein::node {

DrainAdmission AdmitDrain(const bus::Topology& cluster, const WeightedPlan& plan, SlotMigrations& migrations) {
  for (const WeightedPlan::DatabaseMove& move : plan.DatabaseMoves()) {
    if (move.fits) continue;
    return {.refusal =
                fmt::format("the rest of the cluster {}: whole database {} takes {}, and no single primary can take "
                            "that much within {}% of maxmemory. {}",
                            kNoRoom, move.number, MemoryText(move.bytes), GroupMemory::kUsablePercent, kNoRoomAdvice),
            .fullest_id = cluster.nodes[move.to].id()};
  }
  const std::vector<MemoryReport> reports = migrations.MemoryOfGroups(cluster);
  const std::vector<bus::NodeIndex> targets = DrainTargets(cluster);
  std::vector<GroupMemory> memories;
  bool ready = true;
  for (const bus::NodeIndex target : targets) {
    const MemoryReport& report = reports[target];
    memories.push_back(report.memory.value_or(GroupMemory()));
    if (report.current && memories.back().Room() == GroupMemory::kUnlimited) return {};
    ready = ready && report.current;
  }
  uint64_t data = 0;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    if (cluster.nodes[i].stage != bus::GroupStage::kDraining || cluster.nodes[i].slot_count == 0) continue;
    ready = ready && reports[i].current;
    data += reports[i].data;
  }
  if (!ready) return {.ready = false};
  const DrainForecast forecast = ForecastDrain(data, memories, /*with_margin=*/false);
  if (forecast.fits) return {};
  DrainAdmission admission;
  admission.refusal = fmt::format(
      "the rest of the cluster {}: they take {}, and the other primaries can take {} within {}% of maxmemory. {}",
      kNoRoom, MemoryText(data), MemoryText(forecast.room), GroupMemory::kUsablePercent, kNoRoomAdvice);
  if (forecast.fullest.has_value()) admission.fullest_id = cluster.nodes[targets[*forecast.fullest]].id();
  return admission;
}

}  // namespace skein::node
