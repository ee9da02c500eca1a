#include "node/shards/lock_waits.h"

#include <algorithm>
#include <utility>

namespace skein::node {

bool LockWaits::BehindLongHold(const Wait& wait) {
  return std::ranges::any_of(wait.needs, [](const Need& need) { return need.lock->held_long(); });
}

bool LockWaits::BehindOwnScript(const Wait& wait) const {
  return std::ranges::any_of(
      wait.needs, [this](const Need& need) { return need.lock->holder() == loop_ || need.lock->SharedLongBy(loop_); });
}

bool LockWaits::NeedsPolling() const {
  const auto wakes_loop = [this](const Need& need) { return need.lock->held_long() && need.lock->HasWaiter(loop_); };
  const auto delays_others = [](const Need& need) { return need.reserved == Reserved::kYes; };
  return std::ranges::any_of(waits_, [&](const Wait& wait) {
    return std::ranges::none_of(wait.needs, wakes_loop) || std::ranges::any_of(wait.needs, delays_others);
  });
}

LoopSet LockWaits::Set(const Wait& wait, Need& need, Reserved reserved) const {
  const bool had = std::exchange(need.reserved, reserved) != Reserved::kNo, has = reserved != Reserved::kNo;
  if (has && !had) need.lock->Reserve(loop_, wait.ticket, wait.goal != kShared);
  return had && !has ? need.lock->CancelReservation(loop_, wait.ticket, wait.goal != kShared) : 0;
}

LoopSet LockWaits::Cancel(Wait& wait) const {
  LoopSet wake = 0;
  for (Need& need : wait.needs) wake |= Set(wait, need, Reserved::kNo);
  return wake;
}

// A long script must not stop the shards on which only short commands run.
LoopSet LockWaits::ReserveOnlyLongHolds(Wait& wait) {
  // Commands that get BUSY do not wait, but a stream of them would keep the reservations alive.
  const bool refused = std::ranges::any_of(wait.needs, [](const Need& need) { return need.lock->busy() != nullptr; });
  LoopSet wake = 0;
  for (Need& need : wait.needs) {
    const bool keeps = need.lock->held_long() || (need.reserved == Reserved::kBehindLongHold && !refused);
    wake |= Set(wait, need, keeps ? Reserved::kBehindLongHold : Reserved::kNo);
  }
  return wake;
}

LoopSet LockWaits::OnFailure(std::span<ShardLock* const> locks, int64_t now, bool after_script, uint32_t goal) {
  auto wait = std::ranges::find_if(waits_, [&](const Wait& other) {
    return other.goal == goal && std::ranges::equal(other.needs, locks, {}, &Need::lock);
  });
  if (wait == waits_.end()) {
    waits_.emplace_back();
    wait = waits_.end() - 1;
    wait->goal = goal;
    wait->ticket = static_cast<uint64_t>(now);
    for (ShardLock* lock : locks) wait->needs.push_back({lock});
  }
  // If this prolonged the wait, a loop could keep its ticket by running one script after another.
  if (BehindOwnScript(*wait)) return 0;
  wait->quiet = false;
  wait->after_script = wait->after_script || after_script;
  wait->failed_at = now;
  if (wait->failing_since == 0) wait->failing_since = now;
  if (BehindLongHold(*wait)) return ReserveOnlyLongHolds(*wait);
  // Further reservations are useless while an earlier one has not been granted.
  const auto pending = [this](const Need& need) {
    return need.reserved != Reserved::kNo && !need.lock->FreeFor(loop_);
  };
  if (now - wait->failing_since < kPatienceNanos || std::ranges::any_of(wait->needs, pending)) return 0;
  for (Need& need : wait->needs) {
    if (need.reserved == Reserved::kNo && !need.lock->FreeFor(loop_)) Set(*wait, need, Reserved::kYes);
  }
  return 0;
}

void LockWaits::OnTaken(const ShardLock& lock, bool in_script) {
  const auto held = [this](const Need& need) { return need.lock->holder() == loop_; };
  for (Wait& wait : waits_) {
    if (wait.failed_at == 0 || wait.needs.back().lock != &lock || !std::ranges::all_of(wait.needs, held)) continue;
    if (!wait.after_script || !in_script) OnSuccess(wait);
  }
  std::erase_if(waits_, [](const Wait& wait) { return wait.needs.empty(); });
}

void LockWaits::OnShared(const ShardLock& lock, uint32_t goal, LoopSet* wake) {
  for (Wait& wait : waits_) {
    const Need& need = wait.needs.front();
    if (wait.failed_at == 0 || wait.needs.size() != 1 || need.lock != &lock) continue;
    // A command that has waited for exclusive mode may not need it any more. Its turn must not keep the lock closed.
    const bool uses_turn = wait.goal == kExclusive && need.reserved != Reserved::kNo && lock.FreeFor(loop_);
    if (wait.goal == goal || uses_turn) *wake |= OnSuccess(wait);
  }
  std::erase_if(waits_, [](const Wait& wait) { return wait.needs.empty(); });
}

LoopSet LockWaits::OnSuccess(Wait& wait) {
  wait.failed_at = 0;
  // Queued scripts renew their waits during every other script, so each must use up its ticket.
  if (wait.after_script) {
    const LoopSet wake = Cancel(wait);
    wait.needs.clear();
    return wake;
  }
  const auto reserved = [](const Need& need) { return need.reserved != Reserved::kNo; };
  if (std::ranges::none_of(wait.needs, reserved) || ++wait.turns > kShortTurns) return 0;
  wait.failing_since = 0;
  return Cancel(wait);
}

void LockWaits::BeginRound() {
  for (Wait& wait : waits_) wait.quiet = wait.quiet || !BehindOwnScript(wait);
}

LoopSet LockWaits::EndRound(int64_t now) {
  LoopSet wake = 0;
  for (auto wait = waits_.begin(); wait != waits_.end();) {
    if (BehindOwnScript(*wait)) {
      wake |= ReserveOnlyLongHolds(*wait++);
    } else if (wait->quiet && (wait->failed_at == 0 || now - wait->failed_at >= kLingerNanos)) {
      wake |= Cancel(*wait);
      wait = waits_.erase(wait);
    } else {
      ++wait;
    }
  }
  return wake;
}

LoopSet LockWaits::Clear() {
  LoopSet wake = 0;
  for (Wait& wait : std::exchange(waits_, {})) wake |= Cancel(wait);
  return wake;
}

}  // namespace skein::node
