#include "node/shards/shard_locks.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include "absl/container/inlined_vector.h"
#include "node/runtime/loops.h"
#include "node/shards/lock_spin.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr uint64_t kLockRetryMs = 1;
constexpr std::chrono::microseconds kLockSleep(20);
// One hold in so many is timed. A prime, so that it does not keep step with a workload.
constexpr uint64_t kTimedHolds = 31;

// Puts a loop that waits in place before all other reservations, whose loops may be waiting for it.
class UrgentReservation {
 public:
  UrgentReservation(EventLoop* loop, ShardLock* lock) : loop_(loop), lock_(lock) { lock->Reserve(loop->index(), 0); }
  ~UrgentReservation() { loop_->NotifyProgressLater(lock_->CancelReservation(loop_->index(), 0)); }
  UrgentReservation(const UrgentReservation&) = delete;
  UrgentReservation& operator=(const UrgentReservation&) = delete;

 private:
  EventLoop* const loop_;
  ShardLock* const lock_;
};

}  // namespace

ShardLocks::ShardLocks(EventLoop* loop, ShardSet* shards, MessageOutbox* outbox)
    : loop_(loop),
      shards_(shards),
      outbox_(outbox),
      wanted_(shards->wanted_from(loop->index())),
      shared_(this, loop, shards, outbox),
      waits_(loop->index()),
      retry_(loop, [loop] { loop->NotifyProgress(); }) {
  outbox->set_log_end([this] {
    const ShardHost& host = shards_->at(0);
    return Holds(host) && host.log() != nullptr ? host.log()->end() : host.end();
  });
  outbox->set_has_staged([this] { return shared_.has_staged(); });
  Reset();
}

void ShardLocks::Reset() {
  DCHECK(!holds_any() && !waiting());
  marks_.assign(shards_->count(), {});
  shared_.Reset();
  unwritten_.clear();
  tasks_.clear();
}

// ---- Taking

bool ShardLocks::AwaitSharers(ShardLock& lock) {
  // Closing the lock stops all sharers, so this spin does not grow with the loop's batch.
  constexpr uint32_t kSharersCommands = 8;
  LockSpin spin(loop_, shards_, 0);
  lock.ForEachSharer([&](uint32_t sharer) {
    if (lock.SharedBy(sharer)) spin.Ask(sharer);
  });
  bool any_slow = false;
  lock.ForEachSharer([&](uint32_t sharer) {
    while (lock.SharedBy(sharer) && spin.Continue(sharer, kSharersCommands, /*may_yield=*/false)) {
    }
    any_slow |= lock.SharedBy(sharer) && lock.AwaitSharer(sharer, loop_->index());
  });
  return !any_slow;
}

bool ShardLocks::Complete(ShardHost& host) {
  const bool was_shared = host.lock().was_shared();
  if (was_shared && !AwaitSharers(host.lock())) {
    loop_->NotifyProgressLater(host.lock().Unlock());
    return false;
  }
  storage::NoteLockStep(storage::LockStep::kLockShard, &host.lock());
  if (was_shared) host.MergeLanes();
  DCHECK(host.AreLanesMerged()) << "slot lock rule 2: the exclusive lock is used before the lanes are merged";
  marks_[host.index].held = true;
  host.lock().set_batch_size(batch_size_);
  if (waiting()) [[unlikely]]
    waits_.OnTaken(host.lock(), loop_->in_script());
  if (!holds_any() && ++periods_ % kTimedHolds == 0) period_since_ = ReadCycles();
  held_.push_back(&host);
  ShardHost::State& state = host.state();
  state.outbox = outbox_;
  if (state.config_version < loop_->config_version()) [[unlikely]] {
    host.Configure(loop_->config(), loop_->config_version());
  }
  if (++loop_->stats().lock_holds % kTimedHolds == 0 && timed_ == nullptr) [[unlikely]] {
    timed_ = &host;
    timed_since_ = ReadCycles();
  }
  return true;
}

bool ShardLocks::SpinFor(ShardHost& host) {
  if (Acquire(host)) return true;
  NoteFailure(shards_->hosts().subspan(host.index, 1));
  return false;
}

bool ShardLocks::Acquire(ShardHost& host) {
  if (LockIfFree(host)) return true;
  ShardLock& lock = host.lock();
  const uint32_t me = loop_->index();
  bool closed = false;
  const auto attempt = [&] {
    return (closed = lock.TryLock(me)) || (lock.holder() == ShardLock::kNobody && lock.AwaitSlowSharers(me));
  };
  if (!Spin(lock, attempt)) return false;
  if (closed && Complete(host)) return true;
  storage::NoteLockStep(storage::LockStep::kResume);
  ++loop_->stats().lock_waits;
  return false;
}

bool ShardLocks::Spin(ShardLock& lock, absl::FunctionRef<bool()> attempt) {
  // As a waiter, this loop has already seen the present holder outlast a spin.
  if (!lock.held_long() && !lock.HasWaiter(loop_->index())) {
    ++loop_->stats().lock_spins;
    if (!holds_any()) loop_->FlushWakes();  // the lock may be reserved for one of those loops
    LockSpin spin(loop_, shards_, batch_size_);
    do {
      if (attempt()) return true;
    } while (spin.Continue(lock.holder(), lock.batch_size(), /*may_yield=*/!holds_any()));
  }
  lock.AddWaiter(loop_->index());
  if (attempt()) return true;
  ++loop_->stats().lock_waits;
  return false;
}

const ShardLock* ShardLocks::TryLockAll(std::span<ShardHost* const> hosts, bool lua_state) {
  UnlockAll(hosts.empty() || lua_state ? nullptr : hosts.front());
  const ShardLock* missing = lua_state && !TryLockLuaState() ? &shards_->lua_state_lock() : nullptr;
  for (size_t i = 0; i < hosts.size() && missing == nullptr; ++i) {
    if (!Acquire(*hosts[i])) missing = &hosts[i]->lock();
  }
  if (missing == nullptr) return nullptr;
  UnlockAll();
  if (lua_state) UnlockLuaState();
  NoteFailure(hosts, lua_state);
  return missing;
}

void ShardLocks::TryLockSome(std::span<ShardHost* const> hosts) {
  if (holds_any() && std::ranges::all_of(hosts, [this](ShardHost* host) { return LockIfFree(*host); })) return;
  UnlockAll();
  for (ShardHost* host : hosts) {
    if (!TryLock(*host)) return;
  }
}

ShardHost* ShardLocks::TryLockAny() {
  if (!held_.empty()) return held_.front();
  const uint32_t count = shards_->count();
  const auto nth = [&](uint32_t i) -> ShardHost& { return shards_->at((loop_->index() + i) % count); };
  for (uint32_t i = 0; i < count; ++i) {
    if (Take(nth(i))) return &nth(i);
  }
  for (uint32_t i = 0; i < count; ++i) {
    if (Acquire(nth(i))) return &nth(i);
  }
  // One reservation is enough.
  uint32_t awaited = 0;
  while (awaited < count && nth(awaited).lock().held_long()) ++awaited;
  NoteFailure(shards_->hosts().subspan(nth(awaited).index, 1));
  return nullptr;
}

bool ShardLocks::Lock(ShardHost& host) {
  if (LockIfFree(host)) return true;
  const int64_t urgent_at = ReadClockNanos(CLOCK_MONOTONIC) + LockWaits::kPatienceNanos;
  std::optional<UrgentReservation> reservation;
  while (!Acquire(host)) {
    if (host.lock().held_long()) {
      // Without a reservation, the long scripts of several loops could overlap for ever.
      if (host.lock().holder() == ShardLock::kNobody) NoteFailure(host, LockWaits::kExclusive);
      return false;
    }
    if (!reservation.has_value() && ReadClockNanos(CLOCK_MONOTONIC) > urgent_at)
      reservation.emplace(loop_, &host.lock());
    loop_->FlushWakes();
    std::this_thread::sleep_for(kLockSleep);
  }
  return true;
}

// ---- Waiting

void ShardLocks::NoteFailure(std::span<ShardHost* const> hosts, bool lua_state, bool after_script, uint32_t goal) {
  absl::InlinedVector<ShardLock*, 16> locks;
  if (lua_state) locks.push_back(&shards_->lua_state_lock());
  for (ShardHost* host : hosts) locks.push_back(&host->lock());
  if (const LoopSet wake = waits_.OnFailure(locks, ReadClockNanos(CLOCK_MONOTONIC), after_script, goal))
    loop_->NotifyProgressLater(wake);
  if (!retry_.active() && waits_.NeedsPolling()) retry_.Start(kLockRetryMs);
}

void ShardLocks::EndRound() {
  loop_->NotifyProgressLater(waits_.EndRound(ReadClockNanos(CLOCK_MONOTONIC)));
  loop_->FlushWakes();
  if (!retry_.active() && waits_.NeedsPolling()) retry_.Start(kLockRetryMs);
}

// ---- Scripts

bool ShardLocks::TryLockLuaState() {
  ShardLock& lock = shards_->lua_state_lock();
  const auto attempt = [&] { return lock.TryLock(loop_->index()); };
  lua_state_ = lua_state_ || attempt() || Spin(lock, attempt);
  return lua_state_;
}

void ShardLocks::UnlockLuaState() {
  if (std::exchange(lua_state_, false)) Release(shards_->lua_state_lock());
}

void ShardLocks::MarkLong(const char* busy) {
  const auto mark = [&](ShardLock& lock) {
    if (!lock.held_long()) {
      lock.set_held_long(true);
      ++shards_->long_holds();
    }
    if (busy == nullptr || lock.busy() == busy) return;
    lock.set_busy(busy);
    loop_->NotifyProgressLater(lock.TakeWaiters());
  };
  for (ShardHost* host : held_) {
    if (host->lock().held_long()) {
      mark(host->lock());
      continue;
    }
    // Earlier commands of the same batch may have written.
    if (host->Publish()) NoteUnwritten(host->index);
    host->PublishFigures();
    mark(host->lock());
  }
  if (shared_.active()) shared_.MarkLong(busy);
  if (lua_state_) mark(shards_->lua_state_lock());
  loop_->FlushWakes();
}

void ShardLocks::ClearBusy() {
  const auto clear = [this](ShardLock& lock) {
    if (lock.holder() == loop_->index()) lock.set_busy(nullptr);
  };
  for (ShardHost* host : shards_->hosts()) clear(host->lock());
  clear(shards_->lua_state_lock());
  shared_.ClearBusy();
}

ShardLocks::Suspension::Suspension(ShardLocks* locks)
    : locks_(locks),
      held_(std::exchange(locks->held_, {})),
      lua_state_(std::exchange(locks->lua_state_, false)),
      batch_size_(std::exchange(locks->batch_size_, 0)),
      outbox_(locks->loop_, &locks->outbox_->broker()),
      shared_(&locks->shared_) {
  for (const ShardHost* host : held_) locks_->marks_[host->index].held = false;
  locks_->outbox_->Swap(&outbox_);
}

ShardLocks::Suspension::~Suspension() {
  DCHECK(!locks_->holds_any());
  for (const ShardHost* host : held_) locks_->marks_[host->index].held = true;
  locks_->held_ = std::move(held_);
  locks_->lua_state_ = lua_state_;
  locks_->batch_size_ = batch_size_;
  locks_->outbox_->Swap(&outbox_);
}

// ---- Releasing

void ShardLocks::Release(ShardLock& lock) {
  if (lock.held_long()) [[unlikely]] {
    lock.set_busy(nullptr);
    lock.set_held_long(false);
    --shards_->long_holds();
  }
  if (const LoopSet waiters = lock.Unlock()) loop_->NotifyProgressLater(waiters);
}

void ShardLocks::Release(ShardHost& host) {
  if (host.Publish()) NoteUnwritten(host.index);
  marks_[host.index].held = false;
  if (timed_ == &host) [[unlikely]] {
    timed_ = nullptr;
    loop_->stats().lock_hold_nanos +=
        kTimedHolds * static_cast<uint64_t>(loop_->rate().Nanos(ReadCycles() - timed_since_));
  }
  storage::NoteLockStep(storage::LockStep::kUnlockShard, &host.lock());
  Release(host.lock());
}

void ShardLocks::Unlock(ShardHost& host) {
  std::erase(held_, &host);
  // Other locks are those of a unit that has not ended.
  if (!holds_any() && !outbox_->empty()) outbox_->Commit();
  Release(host);
  if (holds_any()) return;
  EndPeriod();
  loop_->FlushWakes();
}

void ShardLocks::ReleaseAll(const ShardHost* kept) {
  if (shared_.active()) {
    const bool asked = DCHECK_IS_ON() && contended();
    shared_.Leave(contended() ? nullptr : kept);
    DCHECK(!asked || !shared_.active()) << "slot lock rule 7: a sharer that was asked to leave keeps a storage shard";
    return;
  }
  if (!outbox_->empty()) outbox_->Commit();
  std::erase_if(held_, [&](ShardHost* host) {
    if (host != kept) Release(*host);
    return host != kept;
  });
  if (!holds_any()) EndPeriod();
}

void ShardLocks::EndPeriod() {
  ClearContended();
  if (period_since_ == 0) return;
  const double nanos = loop_->rate().Nanos(ReadCycles() - std::exchange(period_since_, 0));
  loop_->stats().lock_time_nanos += kTimedHolds * static_cast<uint64_t>(nanos);
}

// ---- Tasks

void ShardLocks::WithShard(ShardHost& host, std::function<void(ShardHost&)> task) {
  tasks_.emplace_back(&host, std::move(task));
  if (holds_any()) return loop_->WakeLater(LoopBit(loop_->index()));
  // Others that wait have their wake-up coming.
  if (const ShardGuard guard(this, &host); guard) {
    const auto last = std::move(tasks_.back().second);
    tasks_.pop_back();
    last(host);
  }
}

void ShardLocks::RunPendingTasks() {
  for (auto& [host, task] : std::exchange(tasks_, {})) WithShard(*host, std::move(task));
}

// ---- Logs

void ShardLocks::Recycle(ShardHost& host, const storage::Log* log) {
  if (holds_any() || !(shared_.enabled() ? shared_.TryEnter(host) != nullptr : Take(host))) return;
  host.RecycleLog(log);
  UnlockAll();
}

LoopSet ShardLocks::HomesToWake() const {
  LoopSet homes = 0;
  for (const uint32_t shard : unwritten_) {
    const ShardHost& host = shards_->at(shard);
    if (host.followed() && host.home != loop_->index()) homes |= LoopBit(host.home);
  }
  return homes;
}

bool ShardLocks::WriteLogs(bool sent) {
  LatencyMonitor& latencies = loop_->latency_monitor();
  while (!unwritten_.empty()) {
    ShardHost& host = shards_->at(unwritten_.back());
    unwritten_.pop_back();
    marks_[host.index].unwritten = false;
    storage::Log* const log = host.current_log();
    if (log == nullptr) continue;
    const uint64_t since = latencies.on() ? ReadCycles() : 0;
    bool on_loop = true, wrote = false;
    log->Write([&](absl::FunctionRef<void()> io) {
      wrote = true;
      if (!loop_->in_script()) return on_loop = loop_->threads().Write(io);
      io();
      return true;
    });
    if (!on_loop) return false;
    if (since != 0)
      latencies.Note(LatencyEvent::kLogWrite, static_cast<int64_t>(loop_->rate().Nanos(ReadCycles() - since) / 1e6));
    if (!sent && host.followed() && host.home != loop_->index()) loop_->WakeLater(LoopBit(host.home));
    if (wrote) Recycle(host, log);
  }
  loop_->FlushWakes();
  return true;
}

}  // namespace skein::node
