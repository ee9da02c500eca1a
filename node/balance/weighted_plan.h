// Extends the plan of planner.h to whole databases, whose slots are placed one by one and count by their size.
#ifndef SKEIN_NODE_BALANCE_WEIGHTED_PLAN_H_
#define SKEIN_NODE_BALANCE_WEIGHTED_PLAN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "bus/api/topology.h"
#include "node/balance/planner.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {

class WeightedPlan {
 public:
  struct DatabaseMove {
    uint32_t number;
    uint64_t bytes;
    bus::NodeIndex from, to;  // They are equal if the database stays.
    bool fits = true;         // Only a drain plans a move that does not fit.
  };
  // How often the migration of a whole database has failed, by the ID of the target.
  using Failures = std::map<std::string, uint32_t>;

  // Returns nothing while a primary's report is pending. Without whole databases, it asks for no reports.
  // `cluster` outlives the plan.
  static std::optional<WeightedPlan> Make(const bus::Topology& cluster, SlotMigrations& migrations,
                                          const Failures& failures = {});

  // The whole databases that move, the largest first.
  std::vector<DatabaseMove> DatabaseMoves() const;
  // The moves of all other slots. See PlanMoves for `full`.
  std::vector<PlannedMove> SlotMoves(const std::set<std::string>& full = {}) const;
  // The slots of a primary that hold no whole database.
  std::vector<bus::SlotRange> OrdinarySlots(bus::NodeIndex primary) const;

 private:
  struct Load {
    uint32_t databases = 0;
    uint64_t bytes = 0;  // of those whole databases
    uint64_t room = 0;
  };

  explicit WeightedPlan(const bus::Topology* cluster) : cluster_(cluster), loads_(cluster->nodes.size()) {}
  bool Measure(SlotMigrations& migrations);
  void PlaceForDrain(const Failures& failures);
  void PlaceForFill();
  void Assign(DatabaseMove* database, bus::NodeIndex to);

  const bus::Topology* cluster_;
  std::vector<DatabaseMove> databases_;
  std::vector<Load> loads_;  // of each node, after the databases have moved
  uint64_t sharded_bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_WEIGHTED_PLAN_H_
