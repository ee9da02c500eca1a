// Clusters that form themselves: how their nodes are configured, and whether they have formed.
#ifndef SKEIN_TESTS_SIM_FORMED_H_
#define SKEIN_TESTS_SIM_FORMED_H_

#include <set>
#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace skein::sim {

// Why the running nodes are not one cluster of this size, or "".
inline std::string NotFormed(const World& world, uint32_t primaries, uint32_t replicas) {
  if (std::string wrong = world.Disagreement(); !wrong.empty()) return wrong;
  std::set<std::string> ids;
  for (int n = 0; n < world.size(); ++n) {
    if (!world.up(n)) continue;
    ids.insert(world.cluster(n));
    const bus::TopologyPtr t = world.topology(n);
    if (t->slots_assigned != bus::kSlots) return std::to_string(t->slots_assigned) + " slots assigned";
    std::vector<uint32_t> of(t->nodes.size(), 0);
    uint32_t owners = 0;
    for (const bus::TopologyNode& node : t->nodes) {
      owners += node.slot_count > 0 ? 1 : 0;
      if (!node.fail && node.primary_index != bus::kNobody) ++of[node.primary_index];
    }
    if (owners != primaries) return std::to_string(owners) + " primaries";
    for (size_t i = 0; i < of.size(); ++i) {
      if (t->nodes[i].slot_count > 0 && of[i] < replicas) {
        return t->nodes[i].id() + " has " + std::to_string(of[i]) + " replicas";
      }
    }
  }
  return ids.size() == 1 && !ids.contains("") ? "" : std::to_string(ids.size()) + " ids of clusters";
}

inline bus::EngineOptions FormOptions(uint32_t primaries, uint32_t replicas, int64_t timeout = 2000) {
  bus::EngineOptions options;
  options.node_timeout_ms = timeout;
  options.seeds = {{"skein", 17000}};
  options.form_primaries = primaries;
  options.form_replicas = replicas;
  return options;
}

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_FORMED_H_
