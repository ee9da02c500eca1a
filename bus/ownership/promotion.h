// Makes this replica the primary of its group, however that was decided. Win changes the own record; once that is
// durable the data plane is asked to promote; only after its answer is the record announced.
#ifndef SKEIN_BUS_OWNERSHIP_PROMOTION_H_
#define SKEIN_BUS_OWNERSHIP_PROMOTION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bus/api/engine.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/primary_watch.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/clock.h"
#include "bus/state/epochs.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

// The decision that this node replaces its primary.
struct Victory {
  uint64_t epoch = 0;
  SlotSet claims;
  int64_t asked_ms = 0;            // when the votes were requested
  bool agreed = false;             // the primary has agreed, so clients should see no error
  std::vector<NodeId> confirming;  // voters whose votes count as confirmations, given at `asked_ms`
  bool in_sync = false;            // see PromoteEffect
};

class Promotion {
 public:
  // The pointers must outlive this object.
  Promotion(NodeTable* table, Promises* promises, VotingRight* right, const Lease* lease, OwnState* own, Dirty* dirty,
            Epochs* epochs, EngineStats* stats, Clock clock, Outbox* out);

  // Takes over the claims of `victory`, and the electorate, stage and transfers of `primary`. Must not be called while
  // pending(). `primary` is this node if this node is re-elected or does not know its predecessor.
  void Win(const Victory& victory, const Node& primary, const std::string& why);
  // After a restart: the record shows a won election, but the data plane may not have been promoted.
  void Resume(uint64_t epoch) { epoch_ = epoch; }
  // Call when `record`, which was written while epoch() was `epoch`, is durable. Returns true if the record is held
  // back until OnPromoted.
  bool HoldRecord(uint64_t epoch, std::shared_ptr<const proto::NodeRecord> record);
  // OnPromoted handles the data plane's answer. Unless the answer is stale, it passes the held record to `announce`.
  using Announce = absl::FunctionRef<void(std::shared_ptr<const proto::NodeRecord>)>;
  void OnPromoted(uint64_t epoch, Announce announce);
  void Cancel();
  // Supplies the cause that Win reports to the timeline.
  PrimaryWatch& watch() { return watch_; }

  // A promotion is pending from Win until OnPromoted. At other times, epoch() is 0.
  bool pending() const { return *epoch_ != 0; }
  uint64_t epoch() const { return *epoch_; }
  const proto::NodeRecord* held_record() const { return held_record_.get(); }

  // A vote in won_epoch() confirms this node even if it arrives late, until ForgetVictory.
  uint64_t won_epoch() const { return won_.epoch; }
  void Confirm(const Node& voter);
  void ForgetVictory() { won_.epoch = 0; }

  // Call in every step. After an agreed failover, it freezes writes until this node has its first lease. `freezing`
  // means that a manual failover has frozen writes too, so they are not resumed.
  void HoldForLease(bool freezing);
  bool holds_writes() const { return won_.holds; }
  // Call when the data plane has frozen writes. Returns true if HoldForLease requested that freeze.
  bool TakeFrozen();

 private:
  // The newest election that this node has won.
  struct Won {
    uint64_t epoch = 0;
    int64_t asked_ms = 0;       // when the votes were requested
    bool agreed = false;        // see Victory
    bool in_sync = false;       // see PromoteEffect
    int64_t hold_until_ms = 0;  // writes may wait for the first lease until this time; 0 if they no longer may
    bool holds = false;         // writes are waiting for the first lease
  };

  NodeTable* table_;
  Promises* promises_;
  VotingRight* right_;
  const Lease* lease_;
  OwnState* own_;
  Dirty* dirty_;
  Epochs* epochs_;
  EngineStats* stats_;
  const Clock clock_;
  Outbox* out_;
  PrimaryWatch watch_;
  Won won_;
  Tracked<uint64_t, Dirty::kSaveLater> epoch_{dirty_};
  uint64_t asked_epoch_ = 0;  // the epoch for which the data plane has been asked to promote this node
  std::shared_ptr<const proto::NodeRecord> held_record_;
  uint32_t holds_unanswered_ = 0;  // requests to pause writes that the data plane has not confirmed
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_PROMOTION_H_
