// A node's replication role, as a state machine without I/O, threads or clocks: events in, effects out.
//
//   kReplica, kRepairing --Promote--> kRecovering --> kPromoting --> kPrimary
//
// Recovery is skipped if no other copy can have more. Follow leads from any phase to kReplica, as does a failed
// promotion.
#ifndef SKEIN_NODE_REPLICATION_ROLE_ROLE_MACHINE_H_
#define SKEIN_NODE_REPLICATION_ROLE_ROLE_MACHINE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "node/replication/recovery/log_recovery.h"
#include "node/replication/role/role_messages.h"

namespace skein::node::role {

enum class Phase : uint8_t {
  kPrimary,
  kReplica,     // follows a primary, or waits to be told its role
  kRepairing,   // under write-commit quorum, fetches the records that it needs to stand for election
  kRecovering,  // see LogRecovery
  kPromoting,   // waits until the new replication IDs (reigns) are on disk, and until its lease promise has ended
};

struct Role {
  Phase phase = Phase::kPrimary;
  std::optional<Upstream> primary = {};  // only in kReplica
  std::string predecessor = {};          // the ID of the primary that it replaces, until the topology shows that
  bool restarted = false;                // it has started as a primary with replicas, and does not serve yet
  bool demoted = false;                  // this process has been a primary before it became a replica
  bool fetching = false;                 // in kRecovering: another copy has more
  bool reshaping = false;                // see Reshaping

  bool operator==(const Role&) const = default;
  bool following() const { return phase != Phase::kPrimary; }
  bool accepts_snapshots() const { return following() && phase != Phase::kPromoting && !reshaping; }
  // The primary that it reports to peers: a node ID, "" for none, or nullopt if that is not known yet. `governed`:
  // write-commit quorum is in force.
  std::optional<std::string> FollowedId(bool governed) const;
};

class RoleMachine {
 public:
  // `following`: the logs were opened as a replica's, without a new replication ID.
  RoleMachine(bool following, bool restarted);
  RoleMachine(const RoleMachine&) = delete;
  RoleMachine& operator=(const RoleMachine&) = delete;

  // The new role must be visible before step.effects are carried out.
  void Handle(const Event& event, Step& step);
  const Role& role() const { return role_; }
  // Effects with an earlier number need not be finished.
  uint64_t turn() const { return turn_; }
  // Whether this node should adopt the storage shard count of `peer`, which discards its data.
  bool AdoptsShapeOf(const Upstream& peer, const CopyView& copy) const;

 private:
  void On(const Tick& event, Step& step);
  void On(const TopologyChanged& event, Step& step);
  void On(const Follow& event, Step& step);
  void On(const Promote& event, Step& step);
  void On(const Detached& event, Step& step);
  void On(const Answered& event, Step& step);
  void On(const ReignsBegun& event, Step& step);
  void On(const Reshaping& event, Step& step);

  // Takes the role that the topology gives this node.
  void ObeyTopology(Step& step);
  // Returns whether the bus wants this copy repaired.
  bool Repair(Step& step);
  // Null unless the topology shows this node as the replica of a known node.
  const bus::TopologyNode* PrimaryInTopology() const;
  // Ends what the previous phase was doing.
  void Enter(Phase phase);
  void OpenReigns(Step& step);
  void BeginToServe(Step& step);
  void FailPromotion(const Promote& promotion, const absl::Status& why, Step& step);
  void EndPromotion(const absl::Status& status, Step& step);
  void CheckInvariants() const;

  Role role_;
  bus::TopologyPtr topology_;  // null outside a cluster, and before the first
  uint64_t turn_ = 0;          // number of the latest effect that expects a reply
  bool detached_ = false;      // the flows of the previous phase are closed
  bool reigns_begun_ = false;  // the promotion waits only for the end of this node's lease promise
  uint64_t epoch_ = 0;         // of the last successful promotion
  bool had_live_source_ = false;
  std::optional<Promote> promotion_;  // in progress
  std::optional<Promote> retry_;      // failed, and due again at `retry_ms_`
  int64_t retry_ms_ = 0;
  std::optional<LogRecovery> recovery_;
  Sources repair_sources_;
};

}  // namespace skein::node::role

#endif  // SKEIN_NODE_REPLICATION_ROLE_ROLE_MACHINE_H_
