// The shard locks that one loop holds, and how it gets them. The loop's thread.
//
// A loop spins briefly for a lock. If that fails, the caller puts its work aside, and EventLoop::NotifyProgress tells
// it when to try again. Several locks are taken in ascending order, and given up if one is missing. LockWaits
// ensures that a retry succeeds eventually.
//
// Releasing a lock commits the loop's messages and publishes the log's new records. System calls, such as writing those
// records and waking other loops, come afterwards.
#ifndef SKEIN_NODE_SHARDS_SHARD_LOCKS_H_
#define SKEIN_NODE_SHARDS_SHARD_LOCKS_H_

#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/message_outbox.h"
#include "node/runtime/timer.h"
#include "node/shards/lock_waits.h"
#include "node/shards/shard_host.h"
#include "node/shards/shard_set.h"
#include "node/shards/shared_locks.h"

namespace skein::node {

class ShardLocks {
 public:
  ShardLocks(EventLoop* loop, ShardSet* shards, MessageOutbox* outbox);
  // Call it after the data set has been replaced.
  void Reset();

  ShardSet& shards() const { return *shards_; }
  MessageOutbox& outbox() const { return *outbox_; }
  // Holds, held and the functions that take locks are about exclusive mode. Taking a lock ends shared mode.
  SharedLocks& shared() { return shared_; }
  bool Holds(const ShardHost& host) const { return marks_[host.index].held; }
  const std::vector<ShardHost*>& held() const { return held_; }
  bool holds_any() const { return !held_.empty() || shared_.active(); }
  // The shard, or in shared mode the loop's view of it.
  storage::Shard* ShardOf(ShardHost& host) const {
    return shared_.active() ? &shared_.lane(host)->view() : host.shard();
  }
  // Another loop wants one of its locks.
  bool contended() const { return wanted_.load(std::memory_order_relaxed); }

  // The number of pipelined commands that the loop is executing together, or 0. Loops spin longer for a batch.
  void set_batch_size(size_t commands) { batch_size_ = static_cast<uint32_t>(commands); }

  // ---- Taking. These succeed if the lock is held already.
  // Waits only for sharers to leave, and without a later notification.
  bool LockIfFree(ShardHost& host) { return Holds(host) || Take(host); }
  bool TryLock(ShardHost& host) { return LockIfFree(host) || SpinFor(host); }
  // The same, but releases the other locks before it spins.
  bool SwitchTo(ShardHost& host) {
    if (LockIfFree(host)) return true;
    UnlockAll();
    return SpinFor(host);
  }
  // Locks exactly `hosts`, which are in ascending order, and ShardSet::lua_state_lock if requested. Returns null
  // on success. Otherwise returns an unavailable lock, and holds none.
  const ShardLock* TryLockAll(std::span<ShardHost* const> hosts, bool lua_state = false);
  // Locks the longest possible prefix of `hosts`, which are in ascending order. Other locks may be released.
  void TryLockSome(std::span<ShardHost* const> hosts);
  // Locks any one shard. Returns null if none is available.
  ShardHost* TryLockAny();
  // Waits, unless the lock is held_long. For rare work that cannot easily be put aside.
  bool Lock(ShardHost& host);

  // ---- Waiting
  bool waiting() const { return !waits_.empty(); }
  // The loop retries all work that it has put aside between these two. It holds no lock at either.
  void BeginRetries() { waits_.BeginRound(); }
  void EndRetries() {
    if (waiting()) EndRound();
  }
  // Waits for these locks like a failed TryLockAll, for a command that cannot start until the loop's script has ended.
  void KeepPlace(std::span<ShardHost* const> hosts) { NoteFailure(hosts, /*lua_state=*/false, /*after_script=*/true); }
  // Cancels the loop's reservations before it is paused.
  void StopWaiting() { loop_->NotifyProgressLater(waits_.Clear()); }

  // ---- Scripts
  // See ShardSet::lua_state_lock. UnlockAll does not release it.
  bool TryLockLuaState();
  bool holds_lua_state() const { return lua_state_; }
  // Marks the locks that the loop holds as held_long. `busy`: see ShardLock::busy.
  void MarkLong(const char* busy = nullptr);
  // The script that holds them is about to end.
  void ClearBusy();

  // While it lives, the loop can run other commands as if another loop held the present locks.
  class Suspension {
   public:
    explicit Suspension(ShardLocks* locks);
    ~Suspension();
    Suspension(const Suspension&) = delete;
    Suspension& operator=(const Suspension&) = delete;

   private:
    ShardLocks* const locks_;
    std::vector<ShardHost*> held_;
    const bool lua_state_;
    const uint32_t batch_size_;
    MessageOutbox outbox_;
    const SharedLocks::Suspension shared_;
  };

  // ---- Releasing
  void Unlock(ShardHost& host);
  // All but `kept`, which may be null.
  void UnlockAll(const ShardHost* kept = nullptr) {
    if (holds_any()) ReleaseAll(kept);
  }
  void UnlockLuaState();

  // Runs `task` with the shard's lock: now if that is possible and no lock is held, or else in a later RunTasks. Tasks
  // are dropped when the node takes other shards.
  void WithShard(ShardHost& host, std::function<void(ShardHost&)> task);
  void RunTasks() {
    if (!tasks_.empty()) RunPendingTasks();
  }

  // ---- Logs
  // The log is written at the end of the turn.
  void NoteUnwritten(uint32_t shard) {
    if (!std::exchange(marks_[shard].unwritten, true)) unwritten_.push_back(shard);
  }
  bool has_unwritten() const { return !unwritten_.empty(); }
  // The other loops that are the homes of unwritten logs with followers.
  LoopSet HomesToWake() const;
  // Returns false if another thread has taken over the loop (LoopThreads::Write), which cannot happen during a script.
  // `sent`: the caller has passed the records on, so their home loops need not be woken.
  bool WriteLogs(bool sent = false);

 private:
  friend class SharedLocks;

  struct alignas(64) Marks {
    bool held = false, unwritten = false;
  };

  bool Take(ShardHost& host) {
    if (shared_.active()) shared_.Leave();
    return host.lock().TryLock(loop_->index()) && Complete(host);
  }
  // Follows ShardLock::TryLock. It releases the lock again if a sharer does not leave soon.
  bool Complete(ShardHost& host);
  bool AwaitSharers(ShardLock& lock);
  bool SpinFor(ShardHost& host);
  // These two do not record a failure in waits_.
  bool Acquire(ShardHost& host);
  bool Spin(ShardLock& lock, absl::FunctionRef<bool()> attempt);
  void NoteFailure(std::span<ShardHost* const> hosts, bool lua_state = false, bool after_script = false,
                   uint32_t goal = LockWaits::kExclusive);
  void NoteFailure(const ShardHost& host, uint32_t goal) {
    NoteFailure(shards_->hosts().subspan(host.index, 1), false, false, goal);
  }
  void ClearContended() {
    if (contended()) wanted_.store(false, std::memory_order_relaxed);
  }
  void Recycle(ShardHost& host, const storage::Log* log);
  void EndRound();
  void Release(ShardHost& host);
  void Release(ShardLock& lock);
  void ReleaseAll(const ShardHost* kept);
  void EndPeriod();
  void RunPendingTasks();

  EventLoop* const loop_;
  ShardSet* const shards_;
  MessageOutbox* const outbox_;
  std::atomic<bool>& wanted_;
  std::vector<Marks> marks_;  // by shard
  std::vector<ShardHost*> held_;
  std::vector<uint32_t> unwritten_;
  bool lua_state_ = false;  // that lock is held
  uint32_t batch_size_ = 0;
  SharedLocks shared_;
  LockWaits waits_;
  Timer retry_;  // starts the next round of retries
  std::vector<std::pair<ShardHost*, std::function<void(ShardHost&)>>> tasks_;
  const ShardHost* timed_ = nullptr;  // a hold that is being timed
  uint64_t timed_since_ = 0;
  uint64_t periods_ = 0;       // in which it has held any lock
  uint64_t period_since_ = 0;  // 0: the present one is not timed
};

// Holds a shard's lock for a scope, if it is available. A lock that was already held is not released.
class ShardGuard {
 public:
  enum class Mode : uint8_t { kTry, kWait };

  ShardGuard(ShardLocks* locks, ShardHost* host, Mode mode = Mode::kTry)
      : locks_(locks),
        host_(host),
        held_before_(locks->Holds(*host)),
        held_(mode == Mode::kTry ? locks->TryLock(*host) : locks->Lock(*host)) {}
  ~ShardGuard() {
    if (!held_before_ && locks_->Holds(*host_)) locks_->Unlock(*host_);
  }
  ShardGuard(const ShardGuard&) = delete;
  ShardGuard& operator=(const ShardGuard&) = delete;

  explicit operator bool() const { return held_; }

 private:
  ShardLocks* const locks_;
  ShardHost* const host_;
  const bool held_before_, held_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_LOCKS_H_
