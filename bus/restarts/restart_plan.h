// Chooses the nodes that a rolling restart stops together. README.md gives the rules.
#ifndef SKEIN_BUS_RESTARTS_RESTART_PLAN_H_
#define SKEIN_BUS_RESTARTS_RESTART_PLAN_H_

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "bus/diagnosis/diagnosis.h"

namespace skein::bus {

// Returns up to `limit` node IDs from `pending`, adding nodes for as long as the rules allow. Nodes that do not answer
// or are not ready count as stopped. They are never chosen, nor are unknown IDs. `accounts` is as for Diagnose.
std::vector<std::string> PlanRestart(const Topology& topology, std::span<const proto::NodeStatus* const> accounts,
                                     std::span<const std::string> pending, size_t limit);

}  // namespace skein::bus

#endif  // SKEIN_BUS_RESTARTS_RESTART_PLAN_H_
