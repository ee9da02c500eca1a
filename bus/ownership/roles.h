// Changes this node's primary: on CLUSTER REPLICATE, after a failover, or when it steps down itself.
#ifndef SKEIN_BUS_OWNERSHIP_ROLES_H_
#define SKEIN_BUS_OWNERSHIP_ROLES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/gossip/identity.h"
#include "bus/ownership/ownership_events.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

class SlotOwnership;

struct RolesParts : Component {
  const EngineOptions& options_;
  Random& random_;
  Electorate& electorate_;
  OwnState& own_;
  DataState& data_;
  VotingRight& right_;
  Promotion& promotion_;
  ClusterIdentity& identity_;
  SlotOwnership& ownership_;
  OwnershipEvents& events_;
};

class Roles final : public Membership, private RolesParts {
 public:
  explicit Roles(const RolesParts& parts) : RolesParts(parts) {}

  void On(uint64_t request, const ReplicateCommand& c, bool failover_in_progress);
  void StandDown();
  // Another node of this group that owns slots, or null.
  Node* GroupOwner() const;

  // ---- Membership
  bool Fresh() const override { return identity_.Fresh(); }
  bool InAnotherCluster(const NodeId& id) const override { return identity_.InAnotherCluster(id); }
  void JoinCluster(const ClusterId& cluster) override { identity_.JoinCluster(cluster); }
  void LeaveCluster(const char* reason) override { identity_.LeaveCluster(reason); }
  void Forget(Node* node, const std::string& why) override { identity_.Forget(node, why); }
  void Follow(Node* primary, const std::string& why) override;
  void GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) override;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_ROLES_H_
