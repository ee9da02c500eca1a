// Plans the failovers that spread the primaries over the zones and hosts.
#ifndef SKEIN_BUS_DOMAINS_FAILOVERS_H_
#define SKEIN_BUS_DOMAINS_FAILOVERS_H_

#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bus/api/topology.h"

namespace skein::bus {

// Whether a replica runs, can be elected, and stays in the cluster.
using IsWorking = absl::FunctionRef<bool(NodeIndex replica)>;

// The fewest replicas whose promotion gives the best spread, in the order in which they should take over. No zone or
// host keeps half of the primaries if that can be avoided, and the zones, or the hosts of a single zone, get equal
// shares. Each of these failovers shortens the next plan, so planning again after each one terminates.
std::vector<NodeIndex> PlanFailovers(const Topology& topology, IsWorking is_working);

// What planned failovers are waiting for, or "" if the cluster is healthy and at rest.
std::string_view FailoversWaitFor(const Topology& topology, IsWorking is_working);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DOMAINS_FAILOVERS_H_
