// write-commit quorum, as EngineCore sees it (bus/quorum/README.md). While this node's group is governed, that is,
// has a configuration in force, these components decide in place of Candidacy, ManualFailover and SlotTransfers.
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_MODE_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_MODE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bus/ownership/lease.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/placement/formation.h"
#include "bus/quorum/consensus.h"
#include "bus/quorum_wiring/fitness.h"
#include "bus/quorum_wiring/key_move_commands.h"
#include "bus/quorum_wiring/liveness.h"
#include "bus/quorum_wiring/open_slots.h"
#include "bus/quorum_wiring/quorum_census.h"
#include "bus/quorum_wiring/quorum_commands.h"
#include "bus/quorum_wiring/quorum_failover.h"
#include "bus/quorum_wiring/quorum_group.h"
#include "bus/quorum_wiring/quorum_view.h"
#include "bus/quorum_wiring/reachability.h"
#include "bus/quorum_wiring/read_probes.h"
#include "bus/quorum_wiring/shard_restart.h"
#include "bus/quorum_wiring/stalled_flows.h"

namespace skein::bus {

// Compares all fields except `groups` and `intact_history`.
bool SameOwnStatus(const QuorumStatus& a, const QuorumStatus& b);

class QuorumMode final : public OwnershipProtocol {
 public:
  // The pointers must outlive this object.
  struct Parts {
    const NodeTable* table;
    OwnState* own;
    const SlotMap* slots;
    ClusterStatus* status;
    Dirty* dirty;
    Epochs* epochs;
    const Lease* lease;
    Promotion* promotion;
    VotingRight* right;
    RecordCommitter* committer;
    const Formation* formation;
    Membership* membership;
    PeerLinks* links;
    const EngineOptions* options;
    EngineStats* stats;
    Random* random;
    Clock clock;
    Outbox* out;
    const Successors* successors;
  };
  explicit QuorumMode(const Parts& parts);

  // ---- OwnershipProtocol
  void Tend(Phase phase) override;
  bool Calm() const override { return !in_use(); }
  bool OnMessage(Node* from, const proto::BusMessage& message) override;
  bool OnOperator(const OperatorEvent& event) override;
  bool AddSlots(uint64_t request, const SlotSet& slots) override;
  std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots) override;
  void OnForgotten(const Node& node) override;
  void OnLeaveCluster() override;
  std::optional<int64_t> WritableUntil(bool outdated) override;
  std::string WhyNotServing() override;

  // ---- Persistence. Load follows the loading of all records.
  void Load(const proto::NodeState& state);
  // Call before the record is written, so that it does not name one group and carry the configuration of another.
  void NoteGroup() { group_.NoteGroup(); }
  void Save(proto::NodeState* state) const;
  // See quorum::Consensus for these four.
  bool needs_save() const { return consensus_.needs_save(); }
  bool wants_save() const { return consensus_.wants_save(); }
  void BeginWrite(uint64_t write) { consensus_.BeginWrite(write); }
  void OnSaved(uint64_t write) { consensus_.OnSaved(write); }

  // ---- Events.
  // Call with the record of any node.
  void OnRecord(const Record& record);
  // The state that this process started with was not the last that the node had saved.
  void OnRestored();
  void OnDataPlane(const DataPlaneEvent& event);
  void OnTopologyApplied(uint64_t topology);
  void OnPortChecked(const PortCheckedEvent& event) {
    liveness_.OnPortChecked(event);
    reachability_.SendAnswers();
  }
  // See QuorumCommands for these two.
  std::vector<OperatorEvent> TakeReadyCommands() { return commands_.TakeReady(); }
  std::vector<NodeId> TakeLostNodes() { return commands_.TakeLostNodes(); }
  void set_replace_lost_shards(bool yes) { restart_.set_automatic(yes); }

  // ---- What the rest of the engine asks.
  const quorum::Acceptor& groups() const { return consensus_.groups(); }
  // The mode is configured here, or some group has used it.
  bool in_use() const { return parts_.options->quorum || !groups().empty(); }
  bool governed() const { return in_use() && group_.governed(); }
  // Whether the configuration alone decides if this primary serves, so that it needs no lease.
  bool replaces_lease() const;
  // Whether replaces_lease() has changed since the last call.
  bool TakeLeaseChange() { return std::exchange(replaced_lease_, replaces_lease()) != replaces_lease(); }
  // Whether cluster_state depends on stopped() instead of a majority of the primaries.
  bool decides_service() const;
  // Why this governed primary does not serve, or "".
  const std::string& stopped() const { return shown_->stopped; }
  // The stall duration that this primary reports to other nodes so that they replace it.
  uint64_t StalledMs() const;
  // The reason for StalledMs, if it is known.
  std::optional<FailoverCause> StopCause() const;
  // Whether this replica may move to another group automatically.
  bool MayLeaveGroup() const;
  size_t waiting() const { return commands_.waiting() + key_moves_.waiting() + failover_.waiting(); }
  // `place` maps each Node::index to that node's index in `topology`.
  void Publish(const std::vector<NodeIndex>& place, Topology* topology) const;
  void OnPublished(const Topology& topology);

 private:
  void OnMessage(const Node& from, const proto::Paxos& message);
  void OnMessage(const Node& from, const proto::Resignation& message);
  void OnMessage(const Node& from, const proto::CopyQuery& message);
  void OnMessage(const Node& from, const proto::CopyState& message);
  bool OnFailover(uint64_t request, const FailoverCommand& c);
  bool ReadyToFound() const;
  void TendFounding();
  void SendPaxos();
  void ProbeGroup();
  // Returns whether the record has changed.
  bool AnnounceToken();
  std::string WhyStopped(bool governed) const;
  void UpdateStatus();

  const Parts parts_;
  Liveness liveness_;
  VoterDepartures departures_;
  const QuorumView view_;
  quorum::Consensus consensus_;
  QuorumCensus census_;
  QuorumGroup group_;
  ShardRestart restart_{{parts_.table, parts_.successors, parts_.options, &view_, &group_, parts_.out}};
  QuorumFailover failover_;
  QuorumCommands commands_;
  KeyMoveCommands key_moves_{{parts_.table, parts_.own, parts_.slots, &consensus_.groups(), &group_, &commands_,
                              parts_.random, parts_.clock, parts_.out}};
  OpenSlots open_slots_{parts_.table, parts_.own, &consensus_.groups(), parts_.dirty};
  ReadProbes read_probes_;
  Reachability reachability_;
  Fitness fitness_;
  StalledFlows stalled_flows_;
  // The published status, without the list of groups.
  Tracked<QuorumStatus, Dirty::kPublishNow | Dirty::kCheckState> shown_{parts_.dirty};
  // bus/quorum knows nothing of the engine, so Tend copies what it has computed into these.
  Tracked<Transfers, Dirty::kPublish> transfers_{parts_.dirty};
  Tracked<bool, Dirty::kPublish> lost_copy_{parts_.dirty};
  Tracked<uint64_t, Dirty::kPublish> learned_{parts_.dirty};
  Tracked<QuorumState, Dirty::kSaveLater> state_{parts_.dirty};  // the format of the state file depends on it
  bool replaced_lease_ = false;
  Tracked<bool, Dirty::kSaveLater | Dirty::kPublish> restored_{parts_.dirty};  // OnRestored has been called
  bool only_voted_ = false;  // this step has brought a Paxos message about another group
  int64_t stalled_since_ms_ = -1;
  int64_t next_census_ms_ = 0, next_founding_ms_ = 0;
  // The first topology with the present awaited copies, and the InSyncSet::version that it showed.
  struct {
    uint64_t topology = 0, term = 0, in_sync = 0;
  } published_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_MODE_H_
