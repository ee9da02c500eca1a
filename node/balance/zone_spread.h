// Spreads the primaries over the zones and hosts by planned failovers (bus/domains/failovers.h). All nodes that see the
// same topology choose the same replica, and only that one acts.
#ifndef SKEIN_NODE_BALANCE_ZONE_SPREAD_H_
#define SKEIN_NODE_BALANCE_ZONE_SPREAD_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

// Reads no clock. Used only on the thread of loop 0.
class ZoneSpread {
 public:
  // Whether this node shall ask for a failover now. The cluster must have been healthy and unchanged for `settle_ms`,
  // which is doubled after each attempt that has failed.
  bool Due(const bus::Topology& cluster, int64_t settle_ms, int64_t now_ms);
  // Restarts the `settle_ms` period.
  void Disturb(int64_t now_ms) { changed_ms_ = now_ms; }

 private:
  uint64_t version_ = 0;    // the topology version that the next four members describe
  uint64_t signature_ = 0;  // of members, roles, slots and health
  std::vector<bool> working_;
  bool at_rest_ = false;
  // Whether this node is the chosen replica. It is computed only after the `settle_ms` period.
  std::optional<bool> chosen_;
  int64_t changed_ms_ = 0;
  uint32_t attempts_ = 0;  // since the signature changed
};

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_ZONE_SPREAD_H_
