// Keeps this primary's key-by-key migrations going after a failover in either shard, and finishes those for
// which only the source has received CLUSTER SETSLOT NODE.
#ifndef SKEIN_BUS_OWNERSHIP_KEY_MIGRATIONS_H_
#define SKEIN_BUS_OWNERSHIP_KEY_MIGRATIONS_H_

#include <map>

#include "bus/ownership/ownership.h"
#include "bus/state/component.h"
#include "bus/state/migrating_slots.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct KeyMigrationsParts : Component {
  OwnState& own_;
  const SlotMap& slots_;
  SlotOwnership& ownership_;
};

class KeyMigrations : private KeyMigrationsParts {
 public:
  explicit KeyMigrations(const KeyMigrationsParts& parts) : KeyMigrationsParts(parts) {}

  // Call after any record has changed. The slot map must be up to date before the call, and is up to date after it.
  void FollowFailovers();

  // In every tick, the source reports the slots that it has assigned to a target that still imports them.
  void ReportAssignedSlots();
  // The target claims those slots. It may ignore a report, because the source repeats it.
  void OnSlotsAssigned(const Node& source, const proto::SlotsAssigned& report);

 private:
  // The primary that has replaced `peer`, or else `peer`.
  const Node& PrimaryFor(const Node& peer) const;
  // Maps each replaced peer to its successor, and logs it.
  std::map<NodeId, NodeId> FindSuccessors(const PeersBySlot& peers);
  void FinishImportsOfPredecessor();
  // The slots that `target` imports from this node, and that this node has released to the shard of `target`.
  SlotSet AssignedTo(const Node& target) const;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_KEY_MIGRATIONS_H_
