// Connects this node's replica group to //bus/quorum, and keeps the node's record, role and slots consistent with the
// group's configuration.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_GROUP_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_GROUP_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/copy_report.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/voting_right.h"
#include "bus/quorum/candidate.h"
#include "bus/quorum/consensus.h"
#include "bus/quorum/copy_check.h"
#include "bus/quorum/leader.h"
#include "bus/quorum/snapshot_restore.h"
#include "bus/quorum_wiring/group_assertions.h"
#include "bus/quorum_wiring/intact_tracker.h"
#include "bus/quorum_wiring/liveness.h"
#include "bus/quorum_wiring/quorum_view.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

class QuorumGroup {
 public:
  // The pointers must outlive this object.
  struct Parts {
    const NodeTable* table;
    OwnState* own;
    const SlotMap* slots;
    Dirty* dirty;
    Epochs* epochs;
    Promotion* promotion;
    VotingRight* right;
    Membership* membership;
    const EngineOptions* options;
    const QuorumView* view;
    Liveness* liveness;
    quorum::Consensus* consensus;
    Random* random;
    Outbox* out;
  };
  explicit QuorumGroup(const Parts& parts)
      : parts_(parts),
        candidate_(parts.view, parts.consensus, parts.random),
        check_(parts.view, &parts.consensus->groups()) {}

  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const { state->set_incarnation(*incarnation_); }
  void OnReport(const DataPlaneEvent& event);
  // A query is answered with the next report, so that the answer is not older than the sender's process.
  void OnQuery(const Node& from);
  void AnswerQueries(const CopyReport& report);
  void OnAnswer(const NodeId& from, quorum::CopyState state);
  // Discards all state about the former group if this node has joined another group.
  void NoteGroup();
  // Brings the node's record, role and slots in line with the newest configuration.
  void Obey();
  // Stands for election, or proposes the leader's next change. `end`: the mode is being switched off.
  void Propose(bool end);
  // In place of Propose, when every member but those in `kept` is lost: fetches the best log of each storage shard from
  // the group's nodes, and then proposes this node in the place of the lost members.
  void Restart(const std::vector<quorum::Member>& kept);
  // Creates a configuration without a vote. A takeover also promotes this node.
  void Found(quorum::Configuration first, bool takeover);

  NodeId id() const;
  // Returns null if the group has never had a configuration.
  quorum::ConfigurationPtr newest() const { return parts_.consensus->groups().Newest(id()); }
  bool governed() const;
  quorum::Member self() const;
  CopyKind copy_kind() const { return copy_kind_; }
  // The data has an ID, and can be served.
  bool has_copy() const { return *folder_ != 0 && whole_; }
  // The data plane has reported data that is not a member of the newest configuration, or that has lost records which
  // no running node can supply.
  bool lost_copy() const;
  // Whether this process has ever been the elected primary.
  bool has_led() const { return promoted_term_ != 0; }
  const quorum::CopyCheck& check() const { return check_; }
  const quorum::SnapshotRestore& restore() const { return restore_; }
  // See QuorumStatus::repair_from.
  std::vector<QuorumStatus::RepairSource> RepairSources() const;
  // Returns null unless this node is the elected and promoted primary. The Leader still exists after the group's final
  // configuration.
  quorum::Leader* leader() { return leader_.has_value() ? &*leader_ : nullptr; }
  const quorum::Leader* leader() const { return leader_.has_value() ? &*leader_ : nullptr; }
  quorum::Candidate& candidate() { return candidate_; }
  GroupAssertions& assertions() { return assertions_; }
  const GroupAssertions& assertions() const { return assertions_; }
  // The transfers that the data plane of this primary must obey.
  Transfers ShownTransfers() const;
  // See QuorumStatus::intact_history.
  IntactHistory intact_history() const { return intact_.Of(parts_.own->PrimaryIn(*parts_.table)); }

  // Whether this node is a fit primary that is waiting to be re-elected in a large cluster while its voters are
  // running. Flagging it as failed would add to the voters' work, and a successor would need the same voters.
  bool AwaitsBusyVoters() const;

 private:
  void WriteRecord(const quorum::Configuration& configuration);
  // `recovers`: other nodes may have records that this one must fetch.
  void Promote(const quorum::Configuration& configuration, bool recovers);
  void ConcludeRestore(quorum::SnapshotRestore::Role role);
  void TakeSlots(const quorum::Configuration& configuration);
  void FollowPrimary(const quorum::Configuration& configuration);
  void CheckCopy(const quorum::Configuration& configuration, bool cut_off);
  bool IsCutOff(const NodeId& primary);
  void Stand(const quorum::ConfigurationPtr& configuration);
  uint64_t MinEpoch();

  const Parts parts_;
  quorum::Candidate candidate_;
  quorum::CopyCheck check_;
  quorum::SnapshotRestore restore_;
  IntactTracker intact_;
  GroupAssertions assertions_{parts_.table, parts_.options, parts_.view, parts_.consensus};
  std::vector<NodeId> querying_;  // the nodes of this group whose queries await an answer, without duplicates
  std::optional<quorum::Leader> leader_;
  NodeId group_;                       // the shard ID to which the other fields refer
  quorum::ConfigurationPtr recorded_;  // in the node's record
  uint64_t promoted_term_ = 0;
  SlotSet slots_;  // of the newest configuration of `promoted_term_`
  // The own epoch and SlotMap::rebuilds when MinEpoch last found no collision.
  std::pair<uint64_t, uint64_t> without_collision_;
  Tracked<uint64_t, Dirty::kPublishNow> folder_{parts_.dirty};
  Tracked<uint64_t, Dirty::kSaveLater> incarnation_{parts_.dirty};
  CopyKind copy_kind_ = CopyKind::kDisk;
  bool whole_ = false, reported_ = false;
  bool restarting_ = false;                    // Restart has been called since the last Propose
  std::optional<uint32_t> restart_takeovers_;  // the number of takeovers after the restart that this node has proposed
  bool restart_restores_ = false;              // That restart gives up the other copies' data for a snapshot.
  bool flows_silent_ = false;  // the flows from the primary are silent, although this replica is healthy
  // Since when this replica, although healthy, has been waiting for the first data from its primary.
  int64_t unheard_since_ms_ = -1;
  NodeId closed_port_;  // the primary whose client port was closed at the last check, if any
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_GROUP_H_
