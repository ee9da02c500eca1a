#include "ops/admin/drain_preflight.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <string>

#include "fmt/format.h"
#include "node/util/drain_forecast.h"
#include "ops/admin/memory_survey.h"

namespace skein::admin {
namespace {

struct DrainParties {
  std::vector<const Node*> sources, targets;
};

// As the nodes choose them (node/balance/planner.cc).
DrainParties PartiesOf(const ClusterMap& map, const Node& primary, std::string_view drain_status) {
  const auto listed = [&](std::string_view field, const Node* node) {
    return InfoField(drain_status, field).find(node->id) != std::string::npos;
  };
  DrainParties parties;
  std::vector<const Node*> empty;
  for (const Node* node : map.Primaries()) {
    if (node->id == primary.id || listed("draining_primaries", node)) {
      if (node->slots.any()) parties.sources.push_back(node);
    } else if (node->slots.any() || listed("joining_primaries", node)) {
      parties.targets.push_back(node);
    } else if (!listed("leaving_nodes", node)) {
      empty.push_back(node);
    }
  }
  if (parties.targets.empty()) parties.targets = empty;
  return parties;
}

}  // namespace

std::optional<int> FindSlotAtRisk(const std::vector<Slots>& sources, const Weights& bytes,
                                  const std::vector<double>& rooms, const Slots& whole) {
  std::vector<int> order(kSlots);
  std::iota(order.rbegin(), order.rend(), 0);
  std::ranges::stable_sort(order, {}, [&](int slot) { return whole[slot] ? -bytes[slot] : 0; });
  for (const Slots& own : sources) {
    // At worst, all other sources come first.
    double moved = 0;
    for (const Slots& other : sources) {
      for (int slot = 0; &other != &own && slot < kSlots; ++slot) moved += other[slot] ? bytes[slot] : 0;
    }
    for (const int slot : order) {
      if (!own[slot] || bytes[slot] == 0) continue;
      // It takes more than this to leave every target with too little room.
      double spare = 0;
      for (const double room : rooms) spare += std::max(0.0, room - bytes[slot]);
      if (moved >= spare) return slot;
      moved += bytes[slot];
    }
  }
  return std::nullopt;
}

absl::Status PreflightDrain(Cluster& cluster, const Node& primary, std::string_view drain_status, Output& output) {
  const DrainParties parties = PartiesOf(cluster.map(), primary, drain_status);
  const auto unchecked = [&output](const absl::Status& why) {
    output.Warn("Cannot predict whether the keys fit: " + Message(why));
    return absl::OkStatus();
  };
  std::vector<double> rooms;
  std::vector<node::GroupMemory> memories;
  bool eviction_allowed = true;
  for (const Node* target : parties.targets) {
    const absl::StatusOr<node::GroupMemory> memory = ReadGroupMemory(cluster, *target);
    if (!memory.ok()) return unchecked(memory.status());
    if (memory->limit() == 0) return absl::OkStatus();
    eviction_allowed &= memory->allows_eviction;
    rooms.push_back(PlannedRoom(*memory));
    memories.push_back(*memory);
  }
  if (rooms.empty()) return absl::OkStatus();
  Weights bytes(kSlots);
  std::vector<Slots> sources;
  for (const Node* source : parties.sources) {
    if (const absl::Status read = ReadSlotBytes(cluster, *source, &bytes); !read.ok()) return unchecked(read);
    sources.push_back(source->slots);
  }
  const double total = std::accumulate(bytes.begin(), bytes.end(), 0.0);
  const node::DrainForecast forecast =
      node::ForecastDrain(static_cast<uint64_t>(std::ceil(total)), memories, /*with_margin=*/true);
  if (!forecast.fits) {
    return absl::FailedPreconditionError(
        NoRoomText(cluster, total, static_cast<double>(forecast.room), eviction_allowed));
  }
  const absl::StatusOr<Slots> whole = ReadWholeSlots(cluster);
  if (!whole.ok()) return unchecked(whole.status());
  if (const std::optional<int> slot = FindSlotAtRisk(sources, bytes, rooms, *whole)) {
    return absl::FailedPreconditionError(fmt::format(
        "slot {} takes {}, and no primary may have that much room left when its turn comes. Raise maxmemory, "
        "or move the largest slots first with:\n  skein-admin rebalance {} --empty {}",
        *slot, BytesText(bytes[*slot]), cluster.entry().Text(), primary.address.Text()));
  }
  if (forecast.evicted != 0) {
    output.Say(fmt::format("At least {} of keys will be evicted, as cluster-slot-migration-allow-eviction permits.",
                           BytesText(static_cast<double>(forecast.evicted))));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
