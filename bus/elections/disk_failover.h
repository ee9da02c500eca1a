// A primary whose disk keeps it from writing gives way to a replica with a working disk. Without such a replica it
// does not report a stall, so it keeps its lease and serves reads (bus/ELECTIONS.md).
#ifndef SKEIN_BUS_ELECTIONS_DISK_FAILOVER_H_
#define SKEIN_BUS_ELECTIONS_DISK_FAILOVER_H_

#include <cstdint>

#include "bus/api/disk_report.h"
#include "bus/api/engine.h"
#include "bus/elections/failover.h"
#include "bus/state/component.h"
#include "bus/state/configurations.h"
#include "bus/state/hosts.h"
#include "bus/state/node.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct DiskFailoverParts : Component {
  OwnState& own_;
  const DataState& data_;
  const DiskState& disk_;
  const Configurations& groups_;
  Gossip& gossip_;
  ManualFailover& failover_;
};

class DiskFailover : private DiskFailoverParts {
 public:
  explicit DiskFailover(const DiskFailoverParts& parts) : DiskFailoverParts(parts) {}

  // After DataState has taken the event.
  void OnDataPlane(const DataPlaneEvent& event);
  void OnTick();
  // Updates this node's Node::disk_faults. After the event of each step.
  void UpdateFaults();

  // The stall of the data plane that other nodes are told of; 0: none.
  uint64_t StalledMs() const;
  bool Calm() const { return fault_since_ms_ < 0; }

 private:
  bool IsCandidate(const Node& node) const;
  bool MayElectWorkingReplica() const;
  void OfferToBestReplica();

  DiskFaults reported_ = 0;
  int64_t loops_stalled_since_ms_ = -1;  // negative: at most the disk has stalled
  int64_t fault_since_ms_ = -1;          // negative: the disk allows writes
  uint64_t offset_at_fault_ = 0;
  int64_t next_ping_ms_ = 0, next_offer_ms_ = 0;
  int offers_ = 0;  // during this fault
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_DISK_FAILOVER_H_
