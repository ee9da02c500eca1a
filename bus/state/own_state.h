// This node's record, with the changes that are not on disk yet.
//
// A change is made here, written to disk (BeginWrite), and only then shown to other nodes (OnDurable). Every operation
// schedules the work that follows from it. The write begins at the end of the step, unless a comment says otherwise.
#ifndef SKEIN_BUS_STATE_OWN_STATE_H_
#define SKEIN_BUS_STATE_OWN_STATE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/command.h"
#include "bus/api/engine.h"
#include "bus/state/dirty.h"
#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/slot_claims.h"
#include "bus/state/table.h"
#include "bus/state/transfer.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class OwnState {
 public:
  // `dirty` must outlive this object.
  explicit OwnState(Dirty* dirty) : dirty_(dirty) {}

  // The slots, transfers and migrations in this record are those of the last BeginWrite.
  const proto::NodeRecord& record() const { return *record_; }
  const SlotClaims& slots() const { return slots_; }

  // ---- Identity and settings

  // Starts an empty record with a new node ID and shard ID.
  void NewIdentity(Random* random);
  // `parsed` is `saved` after validation. Schedules a write only if the restart changes a transfer.
  void Load(const proto::NodeRecord& saved, const Record& parsed, bool newcomer);
  // CLUSTER RESET: becomes a primary without slots, and suspends the durable record.
  void Reset(Random* random);
  // Copies the announced addresses and settings.
  void Announce(const EngineOptions& options);
  // Like Announce, but for startup, and also copies the lease duration. Suspends the durable record if it is outdated.
  void AdoptOptions(const EngineOptions& options);
  void SetIp(const std::string& ip) { record_.Edit().set_ip(ip); }
  void SetLeaseDuration(uint32_t ms) { record_.Edit().set_lease_ms(ms); }
  void SetFailoverPolicy(bool quorum, bool no_failover);
  void SetPlacements(const std::vector<uint64_t>& encoded) {
    *record_.Edit().mutable_database_placements() = {encoded.begin(), encoded.end()};
  }
  // An empty ID leaves the cluster.
  void JoinCluster(const ClusterId& cluster);
  const ClusterId& cluster() const { return cluster_; }
  // See NodeState.newcomer. It is saved within a second.
  void set_newcomer(bool newcomer) { newcomer_ = newcomer; }
  bool newcomer() const { return *newcomer_; }

  // ---- Role

  // Becomes a replica, and drops the electorate, stage, migrations, transfers and reserved epoch.
  void Follow(const Record& primary);
  // Becomes the primary of exactly `slots`, and inherits the electorate, stage, migrations and transfers of
  // `predecessor`. If that is this node, it keeps its electorate and migrations.
  void Promote(const Record& predecessor, const SlotSet& slots, uint64_t epoch);
  // Becomes the primary of a new, empty shard.
  void StartShard(const NodeId& shard);
  // Keeps the role.
  void MoveToShard(const NodeId& shard) { record_.Edit().set_shard_id(shard.Bytes()); }
  // Whether this node is to follow the new owner once its last slot is released. Not saved.
  void set_standing_down(bool standing_down) { standing_down_ = standing_down; }
  bool standing_down() const { return standing_down_; }
  // The primary of this replica; null if it is unknown, or if this node is a primary.
  Node* PrimaryIn(const NodeTable& table) const { return started() ? table.PrimaryOf(*table.self()) : nullptr; }

  // ---- Slots (slot_claims.h)

  // Also cancels a pending release of the same slots.
  void Claim(const SlotSet& slots);
  // Claims the slots of a shard whose data is lost, and records the loss until ForgetLostShard.
  void ReplaceLostShard(const Record& owner, const SlotSet& slots, int64_t unix_ms);
  void ForgetLostShard();
  // The write is scheduled by OnTopologyApplied, and `waiting` is answered after it.
  void Release(const SlotSet& slots, std::vector<Waiting> waiting) {
    slots_.Release(slots, std::move(waiting));
    dirty_->Mark(Dirty::kPublishNow | Dirty::kOwners);
  }
  void CancelRelease(const SlotSet& slots) { slots_.CancelRelease(slots); }
  void OnPublished(uint64_t topology) { slots_.OnPublished(topology); }
  // Returns whether a release has completed.
  bool OnTopologyApplied(uint64_t topology);

  // ---- Key-by-key migrations. The end of one is saved within a second.

  const PeersBySlot& migrating() const { return *migrating_; }
  const PeersBySlot& importing() const { return *importing_; }
  void StartMigrating(uint16_t slot, const NodeId& target);
  void StartImporting(uint16_t slot, const NodeId& source);
  void StopMigrating(uint16_t slot) {
    if (migrating_->contains(slot)) migrating_.Edit().erase(slot);
  }
  // Returns whether the slot was being imported.
  bool StopImporting(uint16_t slot) { return importing_->contains(slot) && importing_.Edit().erase(slot) != 0; }
  void StopMigratingAll() { migrating_ = PeersBySlot(); }
  void StopMigrationsWith(const NodeId& peer);
  // Maps former peers to their successors.
  void RetargetMigrations(const std::map<NodeId, NodeId>& successors);

  // ---- Atomic migrations. `id` must be that of a transfer.

  const Transfers& transfers() const { return *transfers_; }
  void AddTransfer(Transfer transfer) { transfers_.Edit().push_back(std::move(transfer)); }
  void AdvanceTransfer(NodeId id, TransferStage stage);
  void EndTransfer(NodeId id);
  void ReplaceTransfers(Transfers transfers) { transfers_.Edit() = std::move(transfers); }

  // ---- Epochs and voters

  void SetElectedEpoch(uint64_t epoch) { record_.Edit().set_elected_epoch(epoch); }
  void SetConfigEpoch(uint64_t epoch) {
    record_.Edit().set_config_epoch(epoch);
    dirty_->Mark(Dirty::kPublish | Dirty::kOwners);
  }
  void ReserveEpoch(uint64_t epoch) { record_.Edit().set_reserved_epoch(epoch); }
  // If `own` is true, this node and `witnesses`, rather than all slot owners, decide on this node's failover.
  void SetElectorate(bool own, const std::vector<NodeId>& witnesses);
  std::vector<NodeId> Witnesses() const;
  // Confirmations of older record versions no longer count toward the lease. Not saved.
  void RequireConfirmationOf(uint64_t version) { primary_since_ = version; }
  uint64_t primary_since() const { return primary_since_; }

  // ---- Fields of placement and write-commit quorum; see NodeRecord.

  void SetStage(GroupStage stage) { record_.Edit().set_group_stage(static_cast<uint32_t>(stage)); }
  void SetLeaving(bool leaving) { record_.Edit().set_leaving(leaving); }
  bool cluster_restored() const { return !cluster_.empty() && record_->restored_cluster() == record_->cluster_id(); }
  void MarkClusterRestored() {
    record_.Edit().set_restored_cluster(cluster_.id.Bytes());
    dirty_->Mark(Dirty::kPublishNow);
  }
  void SetMayForm(bool may_form) { record_.Edit().set_may_form(may_form); }
  void AddPredecessor(const NodeId& id) { record_.Edit().add_predecessors(id.Bytes()); }
  void RemovePredecessor(int index) { record_.Edit().mutable_predecessors()->DeleteSubrange(index, 1); }
  void SetFounding(bool founding) { record_.Edit().set_founding(founding); }
  void SetVoterToken(uint64_t token) { record_.Edit().set_voter_token(token); }
  void SetConfiguration(proto::GroupConfiguration encoded) {
    *record_.Edit().mutable_configuration() = std::move(encoded);
    dirty_->Mark(Dirty::kOwners);  // see VoidClaims
  }
  void DropConfiguration() { record_.Edit().clear_configuration(); }
  void SetIntactHistory(const IntactHistory& intact) {
    record_.Edit().set_intact_term(intact.term);
    *record_.Edit().mutable_intact_from() = {intact.from.begin(), intact.from.end()};
    *record_.Edit().mutable_intact_epochs() = {intact.epochs.begin(), intact.epochs.end()};
  }

  // ---- Saving

  // Requests a write even if nothing has changed, for a caller that waits for its result.
  void ScheduleWrite() { dirty_->Mark(Dirty::kSaveNow); }
  // Answers `request` after the write.
  void WaitDurable(uint64_t request, std::string text = "OK");
  // Like WaitDurable, but also waits until the replicas have the record.
  void WaitReplicated(uint64_t request, const SetSlotCommand& command);
  // The number of requests and releases that wait for BeginWrite or OnTopologyApplied.
  size_t waiting() const { return waiting_.size() + slots_.waiting(); }
  void SkipVersions(uint64_t count) { record_.Edit().set_version(record_->version() + count); }
  SlotSet ReleasedSinceLastWrite() const;

  struct Write {
    std::shared_ptr<const proto::NodeRecord> record;
    std::vector<Waiting> waiting;
  };
  // The version increases unless the record equals `previous`, which may be null. `unassigns`: a released slot has no
  // new owner.
  Write BeginWrite(const proto::NodeRecord* previous, bool unassigns);
  void OnDurable(std::shared_ptr<const proto::NodeRecord> record);
  // Returns null before the first write and while the durable record is suspended. The node then sends nothing.
  const proto::NodeRecord* durable() const { return durable_.get(); }
  bool started() const { return durable_ != nullptr; }
  // Both suspend the durable record until OnDurable. SuspendRecordAndSlots also keeps the slots closed.
  void SuspendRecord() {
    durable_ = nullptr;
    ScheduleWrite();
  }
  void SuspendRecordAndSlots();

 private:
  void DropPrimaryState();

  Dirty* dirty_;
  Tracked<proto::NodeRecord, Dirty::kSaveNow> record_{dirty_};
  std::shared_ptr<const proto::NodeRecord> durable_;
  std::vector<Waiting> waiting_;  // for the next write

  SlotClaims slots_;
  Tracked<Transfers, Dirty::kSaveNow | Dirty::kPublishNow | Dirty::kOwners> transfers_{dirty_};
  Tracked<PeersBySlot, Dirty::kSaveLater | Dirty::kPublish> migrating_{dirty_}, importing_{dirty_};
  uint64_t primary_since_ = 0;
  bool standing_down_ = false;
  ClusterId cluster_;
  Tracked<bool, Dirty::kSaveLater> newcomer_{dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_OWN_STATE_H_
