// Predicts whether the keys of all draining groups fit on the remaining groups. A drain that cannot finish must not
// start, because it would fill the remaining groups to their memory limits.
#ifndef SKEIN_NODE_BALANCE_DRAIN_FORECAST_H_
#define SKEIN_NODE_BALANCE_DRAIN_FORECAST_H_

#include <string>

#include "bus/api/topology.h"
#include "node/balance/weighted_plan.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

struct DrainForecast {
  bool ready = true;            // false while reports from other nodes are pending
  std::string refusal = "";     // empty if the keys fit, as far as is known
  std::string fullest_id = "";  // with a refusal, the target that should get more memory
};

DrainForecast ForecastDrain(const bus::Topology& cluster, const WeightedPlan& plan, SlotMigrations& migrations);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_DRAIN_FORECAST_H_
