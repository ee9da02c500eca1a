// Decides from the memory reports of the primaries whether a drain may start. A drain that cannot finish must not
// start, because it would fill the remaining groups to their memory limits.
#ifndef SKEIN_NODE_BALANCE_DRAIN_ADMISSION_H_
#define SKEIN_NODE_BALANCE_DRAIN_ADMISSION_H_

#include <string>

#include "bus/api/topology.h"
#include "node/balance/weighted_plan.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

struct DrainAdmission {
  bool ready = true;            // false while reports from other nodes are pending
  std::string refusal = "";     // empty if the keys fit, as far as is known
  std::string fullest_id = "";  // with a refusal, the target that should get more memory
};

DrainAdmission AdmitDrain(const bus::Topology& cluster, const WeightedPlan& plan, SlotMigrations& migrations);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_DRAIN_ADMISSION_H_
