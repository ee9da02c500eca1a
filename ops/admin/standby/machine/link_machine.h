// The decisions of a standby link, as a state machine without I/O, threads or clocks: events in, effects out.
//
//   kReading --no change before the noted cursor is held--> kDraining --> kStoring --for kConfirm--> kAwaitingReplicas
//            --Goal::kCatchUp has been read--> kFlushing
//
// Every phase leads back to kReading. All slots here are holders of positions (../README.md).
#ifndef SKEIN_OPS_ADMIN_STANDBY_MACHINE_LINK_MACHINE_H_
#define SKEIN_OPS_ADMIN_STANDBY_MACHINE_LINK_MACHINE_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "ops/admin/standby/machine/held_changes.h"
#include "ops/admin/standby/machine/resume_slots.h"
#include "ops/admin/standby/machine/step_queues.h"
#include "storage/shard/standby_steps.h"

namespace skein::admin::link {

using storage::SlotSet;

enum class Goal : uint8_t {
  kCatchUp,     // The standby's primaries have everything that the source had committed before.
  kCheckpoint,  // The link has tried for a short time to add a checkpoint.
  kConfirm,     // After kCatchUp: the primaries still have all that, and their replicas have it too.
};

// ---- Events

// The reader has been opened at the checkpoint. This is the first event.
struct Opened {
  SlotSet unsynced;
};
// The reader has delivered a change of this slot.
struct Changed {
  uint16_t slot;
  uint64_t position;
  std::string_view effects;
  bool spans_slots = false;           // Other slots have a change with the same position.
  std::string_view transaction = {};  // the ID of the transaction across shards of which it is a part
};
// The reader has delivered the transaction notes of a change. Its Changed events follow.
struct Noted {
  std::string_view shard;
  std::span<const std::string_view> notes;
};
// The reader will miss changes of these slots until it delivers a snapshot of them.
struct Lost {
  SlotSet slots;
  bool key_by_key;  // The cause is a key-by-key migration.
};
struct SnapshotBegun {
  SlotSet slots;
};
// The whole snapshot has arrived.
struct SnapshotRead {
  SlotSet slots;
  uint64_t random_position;
};
// A step of a ReplaceSlots. Its `from` is ignored.
struct Copied {
  storage::StandbyStep step;
};
// The standby has all steps of a ReplaceSlots.
struct Replaced {
  SlotSet slots;
};
// The reader has returned, so it has a valid cursor.
struct Read {
  LinkTime now;
  bool caught_up;
  std::optional<LinkTime> delivered_until;
};
// The steps of queues() have been passed on as far as possible.
struct Sent {
  LinkTime now;
  bool drained;  // No step is queued or unanswered.
};
// The answer to StoreCheckpoint. It has no text unless all slots have got the checkpoint.
struct CheckpointStored {
  std::optional<std::string> text;
};
// The answer to AwaitReplicas.
struct ReplicasAnswered {
  bool confirmed;
};
struct Pursue {
  LinkTime now;
  Goal goal;
};
using Event = std::variant<Opened, Changed, Noted, Lost, SnapshotBegun, SnapshotRead, Copied, Replaced, Read, Sent,
                           CheckpointStored, ReplicasAnswered, Pursue>;

// ---- Effects. The driver performs them in order, and abandons the link if one fails.

// Asks the reader for a snapshot of `slots`.
struct CopyAgain {
  SlotSet slots, were_followed;
  std::string_view why;
};
// Checks that the source continues the history from which the standby has these slots.
struct VetCopy {
  SlotSet slots;
  bool accepts_loss;
};
// Checks that a failover explains why the source lacks the last changes of these slots.
struct VetLostTail {
  SlotSet slots;
};
// Sends all queued steps before the next effect.
struct AwaitQueues {};
// Sends the snapshot of each of these slots.
struct ReplaceSlots {
  SlotSet slots;
};
// Remembers the reader's cursor.
struct NoteCursor {};
// Stores the cursor of the last NoteCursor for these slots.
struct StoreCheckpoint {
  SlotSet slots;
  SlotSet passed;    // those that also have later changes
  std::string kept;  // the names of the earlier checkpoints that stay
  bool settles;      // A period of the source's history ends here.
};
// Waits until the standby's replicas have the last checkpoint.
struct AwaitReplicas {};
// Publishes complete().
struct Report {};
struct Fail {
  absl::Status status;
};
using Effect = std::variant<CopyAgain, VetCopy, VetLostTail, AwaitQueues, ReplaceSlots, NoteCursor, StoreCheckpoint,
                            AwaitReplicas, Report, Fail>;
using Effects = std::vector<Effect>;

class LinkMachine {
 public:
  static constexpr size_t kMaxQueuedBytes = size_t{64} << 20;

  struct Options {
    std::string source, standby;  // their names in messages
    SlotSet holders;
    bool has_own_keys = false;            // The standby has keys, but no checkpoint, as a former source has.
    bool accept_emptied_source = false;   // It applies until the standby is complete.
    LinkTime deadline = LinkTime::max();  // The link fails at this time.
  };

  // The positions must have been read before the reader is opened, so that a reader that has caught up has passed all
  // of them that still exist.
  LinkMachine(Options options, const storage::StandbyPositions& positions, ResumeSlots resume, LinkTime now);

  [[nodiscard]] Effects Handle(const Event& event);

  // The steps are effects too, but wait here until the standby has confirmed them.
  StepQueues& queues() { return queues_; }
  // Whether the driver may let the reader deliver more.
  bool takes_changes() const { return phase_ == Phase::kReading && queues_.bytes() < kMaxQueuedBytes; }
  // Whether the goal of the last Pursue is still to be reached.
  bool pursuing() const { return goal_.has_value(); }
  const SlotSet& followed() const { return followed_; }
  // Whether the slot has no keys that a copy in several steps would have to protect.
  bool IsExpendable(uint16_t slot) const { return !queues_.HasPosition(slot) || stale_[slot]; }
  // The standby has all writes from before this time. It is empty while some slots are not followed.
  std::optional<LinkTime> complete() const { return complete_; }

 private:
  enum class Phase : uint8_t { kReading, kFlushing, kDraining, kStoring, kAwaitingReplicas };

  void On(const Opened& event, Effects& effects);
  void On(const Changed& event, Effects& effects);
  void On(const Noted& event, Effects& effects);
  void On(const Lost& event, Effects& effects);
  void On(const SnapshotBegun& event, Effects& effects);
  void On(const SnapshotRead& event, Effects& effects);
  void On(const Copied& event, Effects& effects);
  void On(const Replaced& event, Effects& effects);
  void On(const Read& event, Effects& effects);
  void On(const Sent& event, Effects& effects);
  void On(const CheckpointStored& event, Effects& effects);
  void On(const ReplicasAnswered& event, Effects& effects);
  void On(const Pursue& event, Effects& effects);

  void Unfollow(const SlotSet& slots, std::string_view why, Effects& effects);
  // The cursor is behind a slot that is still ahead, so a checkpoint would repeat changes that the slot already has.
  bool MayCheckpoint() const { return resume_.ahead.empty() && followed_.any(); }
  // Unless all slots are followed, the parts of some transactions never arrive.
  bool FollowsAll() const { return followed_ == options_.holders; }
  void Queue(const std::vector<HeldChanges::Change>& changes);
  // Notes the cursor, unless that has happened. Begins to drain the queues if no earlier change is held.
  void AdvanceCheckpoint(LinkTime now, Effects& effects);
  void BeginDraining(LinkTime now);
  void ContinueDraining(const Sent& event, Effects& effects);
  void EndCheckpoint(bool added, Effects& effects);

  Options options_;  // `accept_emptied_source` is cleared when the standby is complete.
  Phase phase_ = Phase::kReading;
  StepQueues queues_;
  HeldChanges held_;
  // While a noted cursor waits to be stored, this has the slots of which a later change has been queued.
  std::optional<SlotSet> passed_;
  ResumeSlots resume_;  // Its `kept` names the last checkpoints that all followed slots have got.
  SlotSet followed_;    // The changes of these slots are queued. None of them waits for a copy.
  SlotSet migrating_;   // These wait for a copy only because of a key-by-key migration.
  // Until the first copy, these slots may have a former source's own keys. Afterwards, they are empty until theirs.
  SlotSet stale_;
  bool has_cleared_stale_ = false;
  LinkTime queued_;                   // All writes from before this time have been queued, or are held.
  std::optional<LinkTime> complete_;  // It is never later than `queued_`.
  std::optional<Goal> goal_;          // that of the last Pursue, until it is reached
  LinkTime goal_since_;               // the time of the last Pursue
  LinkTime progressed_;               // in kDraining, when the queues last became shorter
  size_t progressed_bytes_ = 0;       // their size at that time
  LinkTime next_checkpoint_, next_report_, next_settling_;
};

}  // namespace skein::admin::link

#endif  // SKEIN_OPS_ADMIN_STANDBY_MACHINE_LINK_MACHINE_H_
