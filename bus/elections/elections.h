// The default ownership protocol: elections and leases (bus/ELECTIONS.md). Elections owns the other components of this
// folder, and is the only one that the engine uses.
#ifndef SKEIN_BUS_ELECTIONS_ELECTIONS_H_
#define SKEIN_BUS_ELECTIONS_ELECTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/confirmation.h"
#include "bus/elections/disk_failover.h"
#include "bus/elections/failover.h"
#include "bus/elections/own_electorate.h"
#include "bus/elections/readmission.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/reelection.h"
#include "bus/elections/slot_transfers.h"
#include "bus/elections/voter.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/roles.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct ElectionsParts : Component {
  const EngineOptions& options_;
  Random& random_;
  EngineStats& stats_;
  Electorate& electorate_;
  OwnState& own_;
  SlotMap& slots_;
  const DataState& data_;
  const DiskState& disk_;
  ClusterStatus& status_;
  Dirty& dirty_;
  Epochs& epochs_;
  Promises& promises_;
  VotingRight& right_;
  Lease& lease_;
  Promotion& promotion_;
  const Configurations& groups_;
  Pinger& pinger_;
  Gossip& gossip_;
  SlotOwnership& ownership_;
  Roles& roles_;
};

class Elections final : public OwnershipProtocol,
                        public OwnershipEvents,
                        public RecordCommitter,
                        private ElectionsParts {
 public:
  explicit Elections(const ElectionsParts& parts) : ElectionsParts(parts) {}

  // In the first step.
  void Begin();
  void OnTick();
  // Call after DataState has taken the event.
  void OnDataPlane(const DataPlaneEvent& event);
  // An operator has declared the node lost for good.
  void RemoveVoter(const NodeId& id) { own_electorate_.Remove(id); }
  void OnRecord(const Record& record) { commit_.OnRecord(record); }
  // CLUSTER RESET, after OwnState::Reset.
  void Reset();
  Confirmations& confirmations() { return confirmer_; }
  Readmission& readmission() { return readmission_; }

  // ---- The end of a step, in this order
  void UpdateDiskFaults() { disk_failover_.UpdateFaults(); }
  std::optional<SlotTransfers::CommitResult> CommitTransfers() { return transfers_.Commit(); }
  void AdvanceTransfers(bool committed) { transfers_.AdvanceAll(committed); }
  void AdvanceFailovers();
  void ReviewElectorate();
  void ReviewVoteRequests() { voter_.Tend(); }
  void RequestCommit() { commit_.AskForCommit(); }
  void RequestConfirmations();
  // Returns whether the end of the write lease has changed.
  bool UpdateLease() { return confirmer_.UpdateLease(); }

  // ---- Saving
  // The messages that wait for one write of the state file.
  struct Unsent {
    std::vector<std::pair<NodeId, uint64_t>> votes;  // candidate, epoch
    uint64_t election_epoch = 0;                     // in which this node requests votes; 0: none
  };
  // Call before the state is saved. Passes this node's voting right on if that is due.
  Unsent BeginWrite();
  void OnSaved(const Unsent& unsent);
  void OnSaveFailed(const Unsent& unsent);
  // A longer lease duration is on disk.
  void OnLeaseLengthened();

  // ---- Status
  // Adds what a restored voter needs to know about this node.
  void FillView(proto::View* view) const;
  bool FailoverInProgress() const { return promotion_.pending() || candidacy_.active() || failover_.requested(); }
  // The epoch of an election that this node may still win, or 0.
  uint64_t open_epoch() const { return candidacy_.open() ? candidacy_.epoch() : reelection_.open_epoch(); }
  // This primary has paused writes for a manual failover.
  bool freezing() const { return failover_.freezing(); }
  uint64_t StalledMs() const { return disk_failover_.StalledMs(); }
  int64_t next_renewal_ms() const { return confirmer_.next_round_ms(); }
  void AddSizes(EngineSizes* sizes) const;
  void Publish(Topology* topology) const;

  // ---- OwnershipEvents and RecordCommitter
  void OnOwnersChanged() override;
  void OnFollow() override;
  bool CommitRecord() override { return commit_.CommitRecord(); }

  // ---- OwnershipProtocol
  void Tend(Phase phase) override;
  bool Calm() const override;
  bool OnMessage(Node* from, const proto::BusMessage& message) override;
  bool OnOperator(const OperatorEvent& event) override;
  bool AddSlots(uint64_t request, const SlotSet& slots) override;
  std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots) override;
  void OnForgotten(const Node& node) override;
  void OnLeaveCluster() override {}
  std::optional<int64_t> WritableUntil(bool outdated) override;
  std::string WhyNotServing() override;

 private:
  bool Synced() const;
  std::string Majority() const;  // why a majority of voters is out of reach, or ""
  void TendRole();
  void ResolveCollision();

  Readmission readmission_{
      {Component(&table_, clock_, &out_), electorate_, groups_, epochs_, dirty_, promises_, pinger_}};
  VotingRules rules_{&table_, &electorate_, &promises_,  &lease_,  &own_,
                     &slots_, &promotion_,  &candidacy_, &groups_, &readmission_};
  RecordCommit commit_{&table_, &electorate_, &promises_, &lease_, &own_, &disk_,
                       &dirty_, &rules_,      &gossip_,   clock_,  &out_};
  OwnElectorate own_electorate_{&table_,     &electorate_, &lease_,  &own_,    &slots_, &dirty_,
                                &promotion_, &rules_,      &commit_, &gossip_, clock_,  &out_};
  Candidacy candidacy_{&table_,     &electorate_, &promises_, &lease_,   &own_,   &slots_,  &data_, &dirty_, &epochs_,
                       &promotion_, &rules_,      &gossip_,   &options_, &stats_, &random_, clock_, &out_};
  ManualFailover failover_{&table_,     &electorate_,     &right_, &lease_,  &own_,  &data_, &promotion_,
                           &candidacy_, &own_electorate_, &stats_, &random_, clock_, &out_};
  DiskFailover disk_failover_{{Component(&table_, clock_, &out_), own_, data_, disk_, groups_, gossip_, failover_}};
  Reelection reelection_{
      {Component(&table_, clock_, &out_), electorate_, own_, epochs_, promises_, right_, lease_, rules_, failover_}};
  Voter voter_{&table_, &electorate_, &promises_, &own_,    &slots_,     &data_,   &disk_,  &dirty_, &epochs_,
               &rules_, &candidacy_,  &failover_, &commit_, &ownership_, &gossip_, &stats_, clock_,  &out_};
  SlotTransfers transfers_{&table_,     &lease_, &own_,      &slots_,  &disk_,           &status_,    &dirty_, &epochs_,
                           &promotion_, &rules_, &failover_, &commit_, &own_electorate_, &ownership_, clock_,  &out_};
  Confirmer confirmer_{{Component(&table_, clock_, &out_), electorate_, own_, disk_, status_, dirty_, promises_, right_,
                        lease_, rules_, commit_, failover_, pinger_}};

  int64_t regained_ms_ = -1;  // since when a majority of voters is in reach; -1: it is not
  int64_t sync_delay_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_ELECTIONS_H_
