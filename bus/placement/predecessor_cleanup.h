// Has the cluster forget a replaced member (successors.h) once no data and no vote depends on it.
#ifndef SKEIN_BUS_PLACEMENT_PREDECESSOR_CLEANUP_H_
#define SKEIN_BUS_PLACEMENT_PREDECESSOR_CLEANUP_H_

#include <cstdint>
#include <map>

#include "bus/placement/successors.h"
#include "bus/state/clock.h"
#include "bus/state/configurations.h"
#include "bus/state/hosts.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class PredecessorCleanup {
 public:
  // The pointers must outlive this object.
  PredecessorCleanup(const NodeTable* table, const SlotMap* slots, const ClusterStatus* status,
                     const Successors* successors, const Configurations* groups, Membership* membership, Clock clock)
      : table_(table),
        slots_(slots),
        status_(status),
        successors_(successors),
        groups_(groups),
        membership_(membership),
        clock_(clock) {}

  // Call on every tick.
  void Tend();

 private:
  // Whether a spare node has taken over the slots of this lost shard (lost_shards.h).
  bool GivenUp(const NodeId& shard) const;
  bool MayHoldOnlyCopy(const Node& gone) const;
  bool IsWitness(const Node& gone) const;
  bool InConfiguration(const Node& gone) const;
  bool Dispensable(const Node& gone) const;

  const NodeTable* table_;
  const SlotMap* slots_;
  const ClusterStatus* status_;
  const Successors* successors_;
  const Configurations* groups_;
  Membership* membership_;
  const Clock clock_;
  int64_t next_look_ms_ = 0;
  std::map<NodeId, int64_t> dispensable_since_ms_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_PREDECESSOR_CLEANUP_H_
