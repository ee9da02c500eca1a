#include "node/shards/shared_locks.h"

#include <algorithm>
#include <utility>

#include "node/shards/lock_spin.h"
#include "node/shards/shard_locks.h"

namespace skein::node {

SharedLocks::SharedLocks(ShardLocks* locks, EventLoop* loop, ShardSet* shards, MessageOutbox* outbox)
    : locks_(*locks),
      loop_(*loop),
      shards_(*shards),
      outbox_(*outbox),
      several_loops_(shards->loop_count() > 1),
      slots_(&shards->slot_locks(), loop->index()) {}

// ---- Taking

ShardLane* SharedLocks::Share(ShardHost& host, bool* refused) {
  const auto refuse = [refused] {
    if (refused != nullptr) *refused = true;
    return nullptr;
  };
  if (!Accepts(host)) return refuse();
  if (!locks_.held().empty()) locks_.UnlockAll();
  ShardLock& lock = host.lock();
  if (LoopSet wake = 0; !lock.TryShare(loop_.index(), &wake)) {
    loop_.NotifyProgressLater(wake);
    return nullptr;
  }
  // A client may have begun to track keys while the loop was waiting.
  if (!host.sharable() || host.shared_state().config_version < loop_.config_version() || !enabled()) [[unlikely]] {
    loop_.NotifyProgressLater(lock.Unshare(loop_.index()));
    return refuse();
  }
  storage::NoteLockStep(storage::LockStep::kShare, &lock);
  NoteSuccess(lock, LockWaits::kShared);
  ShardLane* const lane = entered_.emplace_back(&host.LaneOf(loop_.index(), &slots_, &outbox_));
  DCHECK(lane->WritesTo(outbox_)) << "slot lock rule 2: a loop enters the lane of another";
  lane->OnEntered();
  return lanes_[host.index] = lane;
}

ShardLane* SharedLocks::Enter(ShardHost& host, bool* must_wait) {
  bool refused = false;
  const auto decided = [&] { return lane(host) != nullptr || Share(host, &refused) != nullptr || refused; };
  if (decided()) return lane(host);
  locks_.UnlockAll();
  if (!locks_.Spin(host.lock(), decided)) {
    locks_.NoteFailure(host, LockWaits::kShared);
    *must_wait = true;
  }
  return lane(host);
}

bool SharedLocks::TryEnterAny() {
  return active() || std::ranges::any_of(shards_.hosts(), [this](ShardHost* host) { return Share(*host) != nullptr; });
}

bool SharedLocks::LockSlots(ShardHost& host, std::span<uint16_t> slots) {
  const uint16_t first = slots.front();
  if (!std::ranges::all_of(slots, [this](uint16_t slot) { return slots_.TryLock(slot); })) [[unlikely]] {
    ReleaseSlots();
    ++loop_.stats().slot_spins;
    std::ranges::sort(slots);
    const auto lock = [&](uint16_t slot) { return slots_.TryLock(slot) || SpinForSlot(host.lock(), slot, slots); };
    if (!std::ranges::all_of(slots, lock)) {
      UnlockSlots();
      ++loop_.stats().slot_waits;
      locks_.NoteFailure(host, first);
      return false;
    }
    contested_ = true;
  }
  NoteSuccess(host.lock(), first);
  return true;
}

bool SharedLocks::SpinForSlot(ShardLock& lock, uint16_t slot, std::span<const uint16_t> slots) {
  DCHECK(std::ranges::all_of(slots_.all(), [slots](uint16_t held) { return std::ranges::count(slots, held) != 0; }))
      << "slot lock rule 4: a loop waits while it holds the slot of an earlier command";
  DCHECK(std::ranges::all_of(slots_.all(), [slot](uint16_t held) { return held < slot; }))
      << "slot lock rule 4: slots are not locked in ascending order";
  constexpr uint32_t kNobody = storage::SlotLocks::kNobody;
  uint32_t holder = shards_.slot_locks().holder(slot), last_holder = holder;
  if (holder == kNobody || !lock.IsSlow(holder)) {
    LockSpin spin(&loop_, &shards_, locks_.batch_size_);
    do {
      holder = shards_.slot_locks().holder(slot);
      if (holder == kNobody && slots_.TryLock(slot)) return true;
      if (holder != kNobody) last_holder = holder;
    } while (spin.Continue(holder, 0, /*may_yield=*/slots_.count() == 0));
  }
  // If the slot has passed to yet another loop, the timer for retries wakes this one.
  if (last_holder != kNobody && lock.AwaitSharer(last_holder, loop_.index()) && lock.SharedLongBy(last_holder))
    lock.AddWaiter(loop_.index());
  return slots_.TryLock(slot);
}

bool SharedLocks::LockBlockedClients(ShardHost& host) {
  // Serving a client takes about as long as this many commands.
  constexpr uint32_t kHoldersCommands = 8;
  DCHECK_NE(slots_.count(), 0u) << "slot lock rule 5: the blocked clients are locked before the slots";
  if (blocked_lane_ != nullptr) return blocked_lane_ == lane(host);
  BlockedClients& clients = host.blocked();
  if (!clients.TryLock()) {
    LockSpin spin(&loop_, &shards_, 0);
    while (!clients.TryLock()) {
      if (!spin.Continue(ShardLock::kNobody, kHoldersCommands, /*may_yield=*/false)) return false;
    }
  }
  // Clients that could not be served earlier may need other slots. Slot statistics count a pop for its first key.
  if (clients.any_ready() || host.shared_state().slot_stats != nullptr) {
    clients.Unlock();
    return false;
  }
  blocked_lane_ = lane(host);
  blocked_lane_->set_serves_blocked(true);
  return true;
}

inline void SharedLocks::NoteSuccess(const ShardLock& lock, uint32_t goal) {
  if (!locks_.waiting()) [[likely]]
    return;
  LoopSet wake = 0;
  locks_.waits_.OnShared(lock, goal, &wake);
  loop_.NotifyProgressLater(wake);
}

// ---- Releasing

// A request can arrive at any moment, but one that has arrived before the end of a command must stop the next command.
void SharedLocks::AssertLeavesWhenAsked() {
  DCHECK(!asked_to_leave_) << "slot lock rule 7: a sharer that was asked to leave runs another command";
  asked_to_leave_ = locks_.contended();
}

void SharedLocks::Append(std::span<const uint16_t> changed_slots) {
  for (ShardLane* lane : entered_) {
    if (lane->has_staged()) lane->host().PrefetchForAppend();
  }
  for (ShardLane* lane : entered_) {
    if (!lane->has_staged()) continue;
    lane->Append(changed_slots);
    locks_.NoteUnwritten(lane->host().index);
  }
}

void SharedLocks::ReleaseSlots() {
  DCHECK(!storage::InLane()) << "in the middle of a command";
  Append();
  if (!outbox_.empty()) outbox_.Commit();
  if (blocked_lane_ != nullptr) [[unlikely]] {
    blocked_lane_->set_serves_blocked(false);
    std::exchange(blocked_lane_, nullptr)->host().blocked().Unlock();
  }
  UnlockSlots();
  written_slots_ = group_commands_ = 0;
  contested_ = false;
}

void SharedLocks::Leave(const ShardHost* kept) {
  ReleaseSlots();
  ShardLane* const kept_lane = kept != nullptr ? lane(*kept) : nullptr;
  if (kept_lane == nullptr) locks_.ClearContended();
  for (ShardLane* lane : entered_) {
    if (lane == kept_lane) continue;
    if (shards_.short_of_memory()) lane->PublishGrowth();
    ShardLock& lock = lane->host().lock();
    lanes_[lane->host().index] = nullptr;
    const bool was_long = lock.SharedLongBy(loop_.index());
    if (was_long) [[unlikely]] {
      lock.set_shared_long(loop_.index(), false);
      --shards_.long_holds();
    }
    lane->OnLeft();
    storage::NoteLockStep(storage::LockStep::kUnshare, &lock);
    if (const LoopSet waiters = lock.Unshare(loop_.index())) loop_.NotifyProgressLater(waiters);
    if (was_long) loop_.NotifyProgressLater(lock.TakeWaiters());
  }
  entered_.clear();
  if (kept_lane != nullptr) return entered_.push_back(kept_lane);
  ++periods_;
  if (DCHECK_IS_ON()) asked_to_leave_ = false;
}

// ---- Long scripts

void SharedLocks::MarkLong(const char* busy) {
  DCHECK_EQ(entered_.size(), 1u);
  ShardHost& host = entered_.front()->host();
  ShardLock& lock = host.lock();
  if (!lock.SharedLongBy(loop_.index())) {
    host.PublishFigures();
    lock.set_shared_long(loop_.index(), true);
    ++shards_.long_holds();
  }
  lock.AwaitSharer(loop_.index(), loop_.index());  // so that no loop spins for it
  if (busy != nullptr && lock.set_sharer_busy(loop_.index(), busy)) loop_.NotifyProgressLater(~LoopSet{0});
}

void SharedLocks::ClearBusy() {
  for (ShardHost* host : shards_.hosts()) host->lock().set_sharer_busy(loop_.index(), nullptr);
}

SharedLocks::Suspension::Suspension(SharedLocks* locks)
    : locks_(*locks),
      entered_(std::exchange(locks->entered_, {})),
      blocked_lane_(std::exchange(locks->blocked_lane_, nullptr)) {
  for (const ShardLane* lane : entered_) locks_.lanes_[lane->host().index] = nullptr;
  storage::KeyspaceLane::set_current(nullptr);
}

SharedLocks::Suspension::~Suspension() {
  for (ShardLane* lane : entered_) locks_.lanes_[lane->host().index] = lane;
  locks_.entered_ = std::move(entered_);
  locks_.blocked_lane_ = blocked_lane_;
  storage::KeyspaceLane::set_current(current_);
}

}  // namespace skein::node
