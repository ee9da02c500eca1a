// Computes the owner of each slot from the records, and closes the slots that this node loses.
#ifndef SKEIN_BUS_OWNERSHIP_OWNERSHIP_H_
#define SKEIN_BUS_OWNERSHIP_OWNERSHIP_H_

#include <cstdint>
#include <vector>

#include "bus/gossip/identity.h"
#include "bus/ownership/ownership_events.h"
#include "bus/state/component.h"
#include "bus/state/configurations.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "bus/state/void_claims.h"

namespace skein::bus {

class Roles;

// How long an operator's choice of a slot's owner overrides records that do not show it yet.
inline constexpr int64_t kUnassignMs = 5000;
inline constexpr int64_t kAssignMs = 30000;

struct SlotOwnershipParts : Component {
  const Pace& pace_;
  OwnState& own_;
  SlotMap& slots_;
  Dirty& dirty_;
  Epochs& epochs_;
  const Configurations& groups_;
  ClusterIdentity& identity_;
  Roles& roles_;
  OwnershipEvents& events_;
};

class SlotOwnership : private SlotOwnershipParts {
 public:
  explicit SlotOwnership(const SlotOwnershipParts& parts) : SlotOwnershipParts(parts) {}

  void RebuildOwners();
  // `waiting` is answered when the slots have left the durable record.
  void GiveUp(const SlotSet& slots, std::vector<Waiting> waiting);
  // Claims a slot as CLUSTER SETSLOT NODE does, and ends its import.
  void Take(uint16_t slot);
  // The same for a slot that is being imported, when the operator says that its keys have arrived.
  void TakeImported(uint16_t slot);
  // Returns whether a release of slots has completed.
  bool OnTopologyApplied(uint64_t version);
  // Before `record` replaces that of `node`.
  void OnRecord(const Node& node, const Record& record);

  // ---- See SlotMap::Override.
  void SetOverride(uint16_t slot, const NodeId& target, int64_t ms);
  void ExpireOverrides();

 private:
  void RankGivenSlots(const VoidClaims& voided, SlotSet* lost);
  void ApplyOverrides();
  void UpdateTransit();
  // Whether the owners must be rebuilt when a member's record changes from `before` to `after`.
  bool AffectsOwners(const Record& before, const Record& after) const;

  // Includes this node's slots, void claims, and every slot that several nodes claim, as of the last rebuild.
  SlotSet contested_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_OWNERSHIP_H_
