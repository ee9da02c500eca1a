#include "ops/admin/standby/machine/link_machine.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "glog/logging.h"
#include "storage/shard/slot_effects.h"

namespace skein::admin::link {
namespace {

constexpr std::chrono::seconds kLinkCheckpointPause(5);
// A failover may lose the writes of one to two such periods without an operator's consent.
constexpr std::chrono::seconds kSettlingPause(30);

}  // namespace

LinkMachine::LinkMachine(Options options, const storage::StandbyPositions& positions, ResumeSlots resume, LinkTime now)
    : options_(std::move(options)), resume_(std::move(resume)), next_settling_(now + kSettlingPause) {
  queues_.Reset(positions);
  if (options_.has_own_keys) stale_ = options_.holders & ~positions.slots();
}

Effects LinkMachine::Handle(const Event& event) {
  Effects effects;
  std::visit([&](const auto& each) { On(each, effects); }, event);
  return effects;
}

void LinkMachine::Unfollow(const SlotSet& slots, std::string_view why, Effects& effects) {
  effects.emplace_back(CopyAgain{slots, slots & followed_, why});
  if (slots.none()) return;
  Queue(held_.ReleaseAll());
  passed_.reset();
  followed_ &= ~slots;
  resume_.Forget(slots);
}

void LinkMachine::On(const Opened& event, Effects& effects) {
  followed_ = options_.holders & ~event.unsynced;
  Unfollow(resume_.unusable, "the standby has lost their position", effects);
}

void LinkMachine::On(const Changed& event, Effects& /*effects*/) {
  DCHECK(phase_ == Phase::kReading) << "the reader must not advance while a checkpoint is being added";
  if (!followed_[event.slot]) return;
  const bool is_part = !event.transaction.empty();
  const uint64_t group = is_part ? HeldChanges::GroupOf(event.transaction) : event.position;
  if (resume_.Skips(event.slot, event.position)) return held_.Excuse(group);
  if (held_.Holds(event.slot) || ((is_part || event.spans_slots) && FollowsAll()))
    return held_.Add({event.slot, event.position, std::string(event.effects), group, queued_});
  queues_.Add(event.slot, event.position, event.effects, /*partial=*/false, queued_);
  if (passed_) passed_->set(event.slot);
}

void LinkMachine::On(const Noted& event, Effects& /*effects*/) {
  if (FollowsAll()) held_.Note(event.shard, event.notes);
}

void LinkMachine::Queue(const std::vector<HeldChanges::Change>& changes) {
  for (const HeldChanges::Change& change : changes) {
    queues_.Add(change.slot, change.position, change.effects, /*partial=*/false, change.complete);
    if (passed_ && !change.precedes_mark) passed_->set(change.slot);
  }
}

void LinkMachine::On(const Lost& event, Effects& effects) {
  // A lost history may also concern the slots that are migrating.
  migrating_ = event.key_by_key ? migrating_ | event.slots : SlotSet();
  Unfollow(event.slots,
           event.key_by_key ? "the source is migrating them key by key" : "the source no longer has their history",
           effects);
}

void LinkMachine::On(const SnapshotBegun& event, Effects& effects) {
  effects.emplace_back(VetCopy{event.slots & ~migrating_, options_.accept_emptied_source});
}

void LinkMachine::On(const SnapshotRead& event, Effects& effects) {
  DCHECK(phase_ == Phase::kReading) << "the reader must not advance while a checkpoint is being added";
  // A former source must drop its own keys first, because the copy of one slot may need the memory of another.
  if (!std::exchange(has_cleared_stale_, true) && stale_.any()) {
    std::string flush;
    storage::WriteEffect(storage::Verb::kFlushAll, {}, {}, &flush);
    for (uint16_t slot = 0; slot < storage::kSlots; ++slot) {
      if (stale_[slot]) queues_.Add(slot, event.random_position, flush, /*partial=*/true, queued_);
    }
    effects.emplace_back(AwaitQueues{});
  }
  effects.emplace_back(ReplaceSlots{event.slots});
}

void LinkMachine::On(const Copied& event, Effects& /*effects*/) {
  queues_.Add(event.step.slot, event.step.to, event.step.effects, event.step.partial, queued_);
}

void LinkMachine::On(const Replaced& event, Effects& /*effects*/) {
  DCHECK((queues_.waiting() & event.slots).none());
  followed_ |= event.slots;
  migrating_ &= ~event.slots;
  stale_ &= ~event.slots;
  resume_.Forget(event.slots);
  next_checkpoint_ = {};
}

void LinkMachine::On(const Read& event, Effects& effects) {
  if (resume_.ahead.empty()) {
    queued_ = std::max(queued_, event.delivered_until.value_or(queued_));
  } else if (event.caught_up) {
    SlotSet lost;
    for (const auto& [slot, position] : resume_.ahead) lost.set(slot, IsPositionOfChange(position));
    if (!options_.accept_emptied_source) effects.emplace_back(VetLostTail{lost});
    Unfollow(resume_.TakeDiverged(), "the source's log does not have their last change", effects);
  }
  if (phase_ != Phase::kReading) return;
  Queue(held_.Release(event.now, event.delivered_until));
  if (goal_ == Goal::kCatchUp && std::min(queued_, held_.Oldest()) > goal_since_ && FollowsAll()) {
    phase_ = Phase::kFlushing;
  } else if ((passed_ || event.now >= next_checkpoint_ || goal_ == Goal::kConfirm) && MayCheckpoint()) {
    AdvanceCheckpoint(event.now, effects);
  }
}

void LinkMachine::AdvanceCheckpoint(LinkTime now, Effects& effects) {
  if (!passed_) {
    passed_.emplace();
    held_.Mark();
    effects.emplace_back(NoteCursor{});
  }
  if (!held_.HasMarked()) BeginDraining(now);
}

void LinkMachine::On(const Sent& event, Effects& effects) {
  if (event.now >= next_report_) {
    next_report_ = event.now + std::chrono::milliseconds(20);
    complete_ = std::min({queued_, held_.Oldest(), queues_.Oldest()});
    if (!FollowsAll() || complete_ == LinkTime()) complete_.reset();
    if (complete_) options_.accept_emptied_source = false;
    effects.emplace_back(Report{});
  }
  if (phase_ == Phase::kFlushing && event.drained) {
    phase_ = Phase::kReading;
    goal_.reset();
  } else if (event.now >= options_.deadline) {
    effects.emplace_back(Fail{absl::UnavailableError(options_.standby + " has not caught up with " + options_.source)});
  } else if (phase_ == Phase::kDraining) {
    ContinueDraining(event, effects);
  }
}

void LinkMachine::BeginDraining(LinkTime now) {
  phase_ = Phase::kDraining;
  progressed_ = now;
  progressed_bytes_ = queues_.bytes();
}

void LinkMachine::ContinueDraining(const Sent& event, Effects& effects) {
  // A primary that is down must not hold up the others for long.
  constexpr std::chrono::milliseconds kMaxStall(500);
  if (std::exchange(progressed_bytes_, queues_.bytes()) != queues_.bytes()) progressed_ = event.now;
  if (!event.drained && event.now - progressed_ < kMaxStall) return;
  next_checkpoint_ = event.now + kLinkCheckpointPause;
  if (!event.drained) return EndCheckpoint(/*added=*/false, effects);
  DCHECK(MayCheckpoint() && queues_.bytes() == 0);
  const bool settles = event.now >= next_settling_;
  if (settles) next_settling_ = event.now + kSettlingPause;
  phase_ = Phase::kStoring;
  effects.emplace_back(StoreCheckpoint{followed_, *passed_, fmt::format("{}", fmt::join(resume_.kept, ",")), settles});
}

void LinkMachine::On(const CheckpointStored& event, Effects& effects) {
  DCHECK(phase_ == Phase::kStoring);
  if (event.text) {
    // Two earlier ones stay, because a failover can take a shard of the standby back.
    resume_.kept.insert(resume_.kept.begin(), storage::StandbyPositions::CheckpointName(*event.text));
    resume_.kept.resize(std::min<size_t>(2, resume_.kept.size()));
  }
  EndCheckpoint(event.text.has_value(), effects);
}

void LinkMachine::EndCheckpoint(bool added, Effects& effects) {
  phase_ = Phase::kReading;
  passed_.reset();
  if (goal_ == Goal::kCheckpoint) goal_.reset();
  if (goal_ != Goal::kConfirm) return;
  if (added) {
    phase_ = Phase::kAwaitingReplicas;
    effects.emplace_back(AwaitReplicas{});
  } else {
    effects.emplace_back(
        Fail{absl::UnavailableError("not all primaries of " + options_.standby + " have confirmed their data")});
  }
}

void LinkMachine::On(const ReplicasAnswered& event, Effects& effects) {
  DCHECK(phase_ == Phase::kAwaitingReplicas);
  phase_ = Phase::kReading;
  goal_.reset();
  if (!event.confirmed)
    effects.emplace_back(Fail{absl::UnavailableError("a replica of " + options_.standby + " has not caught up")});
}

void LinkMachine::On(const Pursue& event, Effects& effects) {
  DCHECK(!goal_);
  goal_ = event.goal;
  goal_since_ = event.now;
  if (event.goal == Goal::kCatchUp) return;
  if (MayCheckpoint()) AdvanceCheckpoint(event.now, effects);
  // A link that is ending reads no further, so it cannot wait for the rest of a transaction.
  if (!MayCheckpoint() || (event.goal == Goal::kCheckpoint && held_.HasMarked()))
    EndCheckpoint(/*added=*/false, effects);
}

}  // namespace skein::admin::link
