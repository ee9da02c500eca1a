// The storage shards whose locks one loop shares, and the slots that it holds in them. It is a part of ShardLocks, and
// a loop holds locks in only one mode at a time. The loop's thread.
//
// A command runs while the loop holds its slots. While the loop has staged records, it releases no slot and commits no
// message. Otherwise, a write of another loop that depends on those records could enter the log before them.
// A loop waits for a slot only after releasing those of earlier commands, and then takes the command's slots in
// ascending order.
#ifndef SKEIN_NODE_SHARDS_SHARED_LOCKS_H_
#define SKEIN_NODE_SHARDS_SHARED_LOCKS_H_

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "glog/logging.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/message_outbox.h"
#include "node/shards/shard_lane.h"
#include "node/shards/shard_set.h"
#include "storage/base/slot_locks.h"

namespace skein::node {

class ShardLocks;

class SharedLocks {
 public:
  SharedLocks(ShardLocks* locks, EventLoop* loop, ShardSet* shards, MessageOutbox* outbox);
  // Call it after the data set has been replaced. A smaller array could share a cache line with that of another loop.
  void Reset() { lanes_.assign(std::max(shards_.count(), 8u), nullptr); }

  // Whether the loop should try shared mode. Invalidations need one order for a whole shard, and in the middle of a
  // script, the script may be using the loop's lane.
  bool enabled() const {
    return several_loops_ && loop_.config().slot_locks && !loop_.in_script() && !loop_.paused() &&
           outbox_.broker().trackers().count() == 0;
  }
  bool active() const { return !entered_.empty(); }
  // Counts how often the loop has left shared mode.
  uint64_t periods() const { return periods_; }
  // Null unless the loop shares the shard's lock.
  ShardLane* lane(const ShardHost& host) const { return lanes_[host.index]; }
  storage::HeldSlots& slots() { return slots_; }
  // Whether any records have yet to be appended to the logs.
  bool has_staged() const { return std::ranges::any_of(entered_, &ShardLane::has_staged); }

  // ---- Taking. These release the loop's exclusive locks, and succeed if the lock is held already.
  // Without spinning, and without a later notification.
  ShardLane* TryEnter(ShardHost& host) { return lane(host) != nullptr ? lane(host) : Share(host); }
  // Releases all locks before it spins. If it sets `*must_wait`, EventLoop::NotifyProgress follows. After any other
  // failure, the shard is available only in exclusive mode.
  ShardLane* Enter(ShardHost& host, bool* must_wait);
  // Shares any shard that is free.
  bool TryEnterAny();
  // Locks slots of a shard that the loop has entered, and may reorder them. After a failure, the loop holds no slot,
  // and EventLoop::NotifyProgress follows.
  bool LockSlots(ShardHost& host, std::span<uint16_t> slots);
  // Lets the command that has locked its slots block in a pop, or serve blocked pops, until ReleaseSlots. After a
  // failure, the command needs the exclusive lock.
  bool LockBlockedClients(ShardHost& host);
  // The shard for which that has succeeded, or null.
  ShardHost* host_of_blocked_clients() const { return blocked_lane_ != nullptr ? &blocked_lane_->host() : nullptr; }

  // ---- Releasing
  // Ends a command of a run. The records of consecutive writes are appended together, unless a command has messages.
  // The slots are kept if the `same_slot_follows`.
  void EndCommand(bool logged, bool same_slot_follows) {
    if (DCHECK_IS_ON()) AssertLeavesWhenAsked();
    if (logged) written_slots_ = slots_.count();
    if (outbox_.empty()) [[likely]] {
      if (same_slot_follows) return;
      if (written_slots_ == 0) return UnlockSlots();
      if (written_slots_ == slots_.count() && ++group_commands_ < kGroupCommands && !contested_) return;
    }
    Append(slots_.all().first(written_slots_));
    ReleaseSlots();
  }
  // Appends the staged records to the logs. They count as changes of all slots that the loop holds.
  void Append() { Append(slots_.all()); }
  // Only releases the slots, so the loop must have no staged records.
  void UnlockSlots() {
    DCHECK(!has_staged()) << "slot lock rule 3: slots are released before staged records are appended";
    slots_.Release();
  }
  // These first append the loop's records, and then commit its messages.
  void ReleaseSlots();
  void Leave(const ShardHost* kept = nullptr);

  // ---- Long scripts; see ShardLocks
  void MarkLong(const char* busy);
  void ClearBusy();
  class Suspension {
   public:
    explicit Suspension(SharedLocks* locks);
    ~Suspension();
    Suspension(const Suspension&) = delete;
    Suspension& operator=(const Suspension&) = delete;

   private:
    SharedLocks& locks_;
    std::vector<ShardLane*> entered_;
    ShardLane* const blocked_lane_;
    storage::KeyspaceLane* const current_ = storage::KeyspaceLane::current();
  };

 private:
  // Longer groups take the latch of a log less often, but keep more slots from the other loops.
  static constexpr uint32_t kGroupCommands = 32;

  // A long script keeps its shard from learning of a new topology or role, so other commands have to wait for both.
  bool Accepts(ShardHost& host) const {
    return host.sharable() &&
           !(host.lock().held_long() && (host.lock().busy() != nullptr || shards_.gate_change_pending()));
  }
  ShardLane* Share(ShardHost& host, bool* refused = nullptr);
  void Append(std::span<const uint16_t> changed_slots);
  // `slot` is one of the command's `slots`.
  bool SpinForSlot(ShardLock& lock, uint16_t slot, std::span<const uint16_t> slots);
  void AssertLeavesWhenAsked();
  void NoteSuccess(const ShardLock& lock, uint32_t goal);

  ShardLocks& locks_;
  EventLoop& loop_;
  ShardSet& shards_;
  MessageOutbox& outbox_;
  const bool several_loops_;
  storage::HeldSlots slots_;
  std::vector<ShardLane*> lanes_;  // by shard
  std::vector<ShardLane*> entered_;
  ShardLane* blocked_lane_ = nullptr;  // see LockBlockedClients
  size_t written_slots_ = 0;           // So many of the held slots belong to staged records.
  uint32_t group_commands_ = 0;        // since the first of those records
  bool contested_ = false;             // The loop had to wait for a slot, which others will probably want again soon.
  bool asked_to_leave_ = false;        // before the end of a command; only for assertions
  uint64_t periods_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARED_LOCKS_H_
