// Spreads the primaries over the availability zones by planned failovers. All nodes that see the same topology choose
// the same replica, and only that one acts.
#ifndef SKEIN_NODE_BALANCE_ZONE_SPREAD_H_
#define SKEIN_NODE_BALANCE_ZONE_SPREAD_H_

#include <cstdint>

#include "bus/api/topology.h"

namespace skein::node {

// The replica that shall take over next; kNobody if no sequence of failovers spreads the primaries more evenly.
// Each choice evens out two zones or shortens the shortest sequence that does, so the choices come to an end.
bus::NodeIndex NextZoneFailover(const bus::Topology& cluster);

// Decides when. It has no clock. The thread of loop 0.
class ZoneSpread {
 public:
  // Whether this node shall ask for a failover now. The cluster must have been healthy and unchanged for `settle_ms`,
  // which is doubled after each attempt that has failed. `replicas`: how many each primary shall have.
  bool Due(const bus::Topology& cluster, uint32_t replicas, int64_t settle_ms, int64_t now_ms);
  // Starts the wait again.
  void Disturb(int64_t now_ms) { changed_ms_ = now_ms; }

 private:
  uint64_t version_ = 0;    // of the topology that the next two describe
  uint64_t signature_ = 0;  // of members, roles, slots and health
  bool chosen_ = false;
  int64_t changed_ms_ = 0;
  uint32_t attempts_ = 0;  // since the signature changed
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_ZONE_SPREAD_H_
