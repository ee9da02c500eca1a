// Explains why a cluster has not formed, for the log and CLUSTER DOCTOR.
#ifndef SKEIN_BUS_PLACEMENT_FORMATION_WAIT_H_
#define SKEIN_BUS_PLACEMENT_FORMATION_WAIT_H_

#include <cstddef>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/table.h"

namespace skein::bus {

struct FormationWait {
  std::string reason;  // a clause; "": no formation is pending
  std::string remedy;  // sentences
};

// Only `present` new nodes have found each other.
FormationWait WaitForNodes(const NodeTable& table, const EngineOptions& options, size_t present);
// `node` has yet to propose a plan, or to agree to one.
FormationWait WaitForAgreement(const NodeTable& table, const EngineOptions& options, const NodeId& node);
// A primary of the decided plan has not taken its slots.
FormationWait WaitForPrimary(const NodeTable& table, const NodeId& primary);
// In an unsharded cluster, one or more nodes have started with data.
FormationWait WaitForData(const std::vector<const Node*>& with_data);
// This node takes no part. `configured`: it has cluster-primaries. Nothing is pending if no node has.
FormationWait WaitAsBystander(const NodeTable& table, bool configured);

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_FORMATION_WAIT_H_
