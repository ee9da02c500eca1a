// What a node contributes to changes of database placements, as README.md describes. Pure.
#ifndef SKEIN_NODE_DATABASES_PLACEMENT_STEPS_H_
#define SKEIN_NODE_DATABASES_PLACEMENT_STEPS_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/api/topology.h"

namespace skein::node {

struct HeldDatabases {
  uint32_t databases = 0;        // the value of the `databases` directive
  std::set<uint32_t> with_keys;  // the IDs of the databases that have keys
};

// Returns kAgreed, or why this node objects to the change.
bus::DatabasePlacement::Stage JudgePlacementChange(const bus::Topology& topology, const bus::DatabasePlacement& change,
                                                   const HeldDatabases& held);
// A sentence without a full stop, or "" if the stage is not a refusal.
std::string ExplainPlacementRefusal(const bus::DatabasePlacement& placement);
// The members that have not agreed to a running change, or have not recorded the outcome of a finished one.
std::vector<const bus::TopologyNode*> AwaitedMembers(const bus::Topology& topology,
                                                     const bus::DatabasePlacement& placement);

// `held` must have been counted after all loops had applied `topology`. If it is null, the node casts no vote.
bus::PlaceDatabasesCommand NextPlacementSteps(const bus::Topology& topology, const HeldDatabases* held);

}  // namespace skein::node

#endif  // SKEIN_NODE_DATABASES_PLACEMENT_STEPS_H_
