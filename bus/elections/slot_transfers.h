// The change of owner at the end of an atomic migration, on both sides (bus/TRANSFERS.md). The transfers themselves are
// part of the own record (OwnState::transfers).
#ifndef SKEIN_BUS_ELECTIONS_SLOT_TRANSFERS_H_
#define SKEIN_BUS_ELECTIONS_SLOT_TRANSFERS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "bus/elections/failover.h"
#include "bus/elections/own_electorate.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/promotion.h"
#include "bus/state/clock.h"
#include "bus/state/epochs.h"
#include "bus/state/gone.h"
#include "bus/state/limits.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "bus/state/transfer.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class SlotTransfers {
 public:
  // The pointers must outlive this object.
  SlotTransfers(const NodeTable* table, const Lease* lease, OwnState* own, SlotMap* slots, const DiskState* disk,
                const ClusterStatus* status, Dirty* dirty, Epochs* epochs, const Promotion* promotion,
                const VotingRules* rules, const ManualFailover* failover, RecordCommit* commit,
                OwnElectorate* own_electorate, SlotOwnership* ownership, Clock clock, Outbox* out);

  // Replies in the same step.
  void On(uint64_t request, const TransferCommand& c);
  void OnVerdict(const proto::TransferVerdict& verdict);
  struct CommitResult {
    bool committed;     // every successor will know this node's record
    bool epoch_raised;  // the reserved epoch has become the config epoch
  };
  // Call at the end of every step. Returns nothing unless this node is a primary; otherwise AdvanceAll must follow.
  std::optional<CommitResult> Commit();
  // Advances the transfers, and sends verdicts.
  void AdvanceAll(bool committed);
  // The slot map has changed, so the next verdicts do not wait for their interval.
  void RepeatVerdictsNow() { next_verdicts_ms_ = 0; }
  // Before `forgotten` leaves the table.
  void RevokeTo(const Node& forgotten);
  // Call after OwnState has dropped all transfers, because this node became a replica or was reset.
  void Drop();

  // Topology::transfers_committed.
  bool committed() const { return *committed_; }

 private:
  // These return the error, or "".
  std::string WhyNoTransfer(const Transfer& transfer, const Node& owner) const;
  std::string Expect(Transfer transfer, const Node& source);
  std::string Give(Transfer transfer, const Node& target, bool only_ask);

  void Take(const Transfer& transfer, uint64_t above_epoch);
  bool Advance(const Transfer& transfer, bool committed);  // false: it is over
  void SendVerdicts();

  const NodeTable* table_;
  const Lease* lease_;
  OwnState* own_;
  SlotMap* slots_;
  const DiskState* disk_;
  const ClusterStatus* status_;
  Dirty* dirty_;
  Epochs* epochs_;
  const Promotion* promotion_;
  const VotingRules* rules_;
  const ManualFailover* failover_;
  RecordCommit* commit_;
  OwnElectorate* own_electorate_;
  SlotOwnership* ownership_;
  const Clock clock_;
  Outbox* out_;
  GoneMemory<NodeId> refused_transfers_{kMaxRefusedTransfers};
  int64_t next_verdicts_ms_ = 0;
  Tracked<bool, Dirty::kPublishNow> committed_{dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_SLOT_TRANSFERS_H_
