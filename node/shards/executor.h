// Runs all commands that access storage shards: admits them (admission.h), and determines what the reply must
// wait for. The caller must be on the loop's thread and hold the shards' locks, or in shared mode those of the slots.
//
// A single command uses Run. A unit (a transaction, a script, or a command on all shards) is admitted once, and then
// runs its commands between BeginUnit and EndUnit, with one clock and one log record for each shard.
#ifndef SKEIN_NODE_SHARDS_EXECUTOR_H_
#define SKEIN_NODE_SHARDS_EXECUTOR_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/api/call.h"
#include "node/api/confine.h"
#include "node/api/node.h"
#include "node/runtime/event_loop.h"
#include "node/shards/home_shards.h"
#include "node/shards/lane_memory.h"
#include "node/shards/memory_limit.h"
#include "node/shards/shard_locks.h"
#include "node/shards/shard_work.h"
#include "node/stats/command_meter.h"
#include "storage/save/saver.h"

namespace skein::node {

namespace admission {
struct State;
}

class Executor {
 public:
  // What only node/catalog can tell. See node/catalog/command_wait.h.
  struct SharedStateTests {
    bool (*awaited_by)(Node& node, const CommandSpec& spec, Args argv, bool monitored);
    bool (*knows_users)(Node& node, int64_t now_ms);
  };

  // `api` is what commands get as Call::loop.
  Executor(EventLoop* loop, Loop* api, Node* node, ShardLocks* locks, HomeShards* home, MemoryLimit* memory,
           CommandMeter* meter, SharedStateTests shared_state);
  // Call it after the data set has been replaced.
  void Reset() { saver_ = node_->data().saver(); }
  // Whether replies wait for their commit point.
  void set_gating(bool yes) { gating_ = yes; }

  // Builds a Call whose shard and session are not set.
  Call CallOf(const CommandSpec& spec, Args argv, ReplyWriter* reply, const Caller& caller) const {
    return {.spec = &spec,
            .argv = argv,
            .reply = reply,
            .caller = caller,
            .loop = api_,
            .node = node_,
            .config = &loop_->config()};
  }

  // If `waiting` is null, the command may not block.
  ShardDone Run(const ShardWork& work, ShardHost& host, ReplyWriter* reply, Waiting* waiting = nullptr,
                ValueReferences* references = nullptr);

  // ---- Runs (node/dispatch/command_run.h)
  // Returns the result of Shard::End. The shard and first key of `call` must be set.
  storage::Lsn RunAdmitted(Call& call, bool write) {
    call.shard->Begin(loop_->now_unix_ms(), write);
    sharded_ ? RunConfined(call, call.first_key->slot) : call.spec->run(call);
    return call.shard->End();
  }
  // The slot to pass to FindPoint for such a command.
  uint16_t SlotOfPoint(const CommandSpec& spec, uint16_t slot, bool multiple_keys) const {
    return SpansSlots(spec, multiple_keys) ? storage::kNoSlot : slot;
  }
  // Like PointOf, but fills in `point` directly, because copying a structure whose fields have just been written stalls
  // the processor.
  void FindPoint(ShardHost& host, uint16_t slot, storage::Lsn end, bool write, LogPoint* point);

  // ---- Shared mode
  void AfterWrite(ShardLane& lane) { lane_memory_.AfterWrite(lane); }
  // Calls Shard::End in either mode, and returns the end of the record, or 0 if there is none.
  storage::Lsn EndRecord(ShardHost& host);
  // Marks the shard as in use, in either mode.
  void NoteUse(ShardHost& host) {
    if (shared_.active()) return shared_.lane(host)->NoteCommand(loop_->now_mono_ms());
    if (host.state().last_command_ms != loop_->now_mono_ms()) host.state().last_command_ms = loop_->now_mono_ms();
  }
  // Counts commands, transactions or scripts for the mode in which they have run.
  void CountLocked(uint64_t commands) {
    (shared_.active() ? loop_->stats().slot_lock_commands : loop_->stats().exclusive_lock_commands) += commands;
    storage::NoteLockStep(storage::LockStep::kCommands, commands);
  }

  // ---- Units
  struct Unit {
    std::vector<ShardHost*> hosts;
    std::span<const ShardWork> by_slot;
    int64_t now_ms = 0;
    bool may_write = false;
    bool admits_writes = false;   // The unit has passed the checks for a write at its start.
    bool written = false;         // One of its commands has been a write.
    bool write_refused = false;   // One of its scripts has not been allowed to write.
    bool lacks_memory = false;    // A command of the transaction has failed for that reason.
    bool unlogged = false;        // It may have an effect that a failover does not undo, such as a message.
    bool over_memory = false;     // as of the unit's start; keys cannot be evicted while a record is open
    bool beyond_slot = false;     // The unit has accessed a slot other than that of its keys.
    bool uses_libraries = false;  // The unit has looked up a function.
    // For slot statistics.
    struct Timed {
      uint64_t began;
      const Buffer* reply;
      size_t start;
    };
    std::optional<Timed> timed;
  };
  // Admits the unit on all of `hosts`, and begins it if the result is kRan. The reply to a refused unit may also have
  // to wait for a commit point.
  // If its keys are in several slots, `by_slot` has the work of each, and must last until EndUnit.
  ShardDone BeginUnit(const ShardWork& work, std::span<ShardHost* const> hosts, ReplyWriter* reply,
                      std::span<const ShardWork> by_slot = {});
  // Begins a unit that has been admitted, with this clock.
  void OpenUnit(const ShardWork& work, std::span<ShardHost* const> hosts, int64_t now_ms,
                std::span<const ShardWork> by_slot);
  // Adds a shard that a script has reached. Nothing is checked.
  void Join(ShardHost& host);
  LogPoints EndUnit(const ShardWork& work);
  Unit& unit() { return unit_; }
  // Runs one command of the unit. Scope kShard requires call.shard to be set. Scope kAllShards requires the unit to
  // include all storage shards.
  void RunInside(Call& call, CommandInfo& info);
  // The same without statistics, for a command on all shards that is a unit by itself.
  void RunOnAllShards(Call& call);
  // See Loop::ForEachShard.
  void ForEachShard(absl::FunctionRef<void(storage::Shard&, const SlotStats*)> fn);
  // The log positions that a reply must wait for, if its command called ForEachShard outside a unit.
  LogPoints TakeObserved() { return observed_.empty() ? LogPoints() : std::exchange(observed_, {}); }

  // ---- Facts for admission and for commit barriers
  // Whether a write may start: OK, Unavailable (wait for room) or FailedPrecondition (the error for the client).
  absl::Status MayWrite(ShardHost& host) const;
  // As MayWrite, but regardless of defragmentation.
  absl::Status MayLog(ShardHost& host) const;
  Routing::Presence FindKeysOf(const ShardWork& work, ShardHost& host);
  // Whether the node has lost its role or the slot, and a long script has kept the shard from learning that.
  bool Outdated(ShardHost& host, uint16_t slot) const;
  // What a reply must wait for if its command accessed `slot` (kNoSlot: the entire shard) and appended records up to
  // `end` (0: none).
  LogPoint PointOf(ShardHost& host, uint16_t slot, storage::Lsn end, bool write) {
    LogPoint point;
    FindPoint(host, slot, end, write, &point);
    return point;
  }
  // Whether the node holds its write lease.
  bool HasLease() { return !cluster_ || lease_checked_ms_ == loop_->now_mono_ms() || CheckLease(); }

 private:
  friend struct admission::State;

  bool CheckLease();
  bool KnowsUsers() { return !cluster_ || users_checked_ms_ == loop_->now_mono_ms() || CheckUsers(); }
  bool CheckUsers();
  void AfterWrite(ShardHost& host) { shared_.active() ? AfterWrite(*shared_.lane(host)) : memory_->AfterWrite(host); }
  // Outside of a sharded cluster, the keys of one command may be in any slots, as may those of SORT's patterns.
  bool SpansSlots(const CommandSpec& spec, bool multiple_keys) const {
    return !sharded_ && (multiple_keys || (spec.flags & kFlagMovableKeys) != 0);
  }
  ShardDone Admit(const ShardWork& work, ShardHost& host, ReplyWriter* reply);
  // The point of one storage shard of the unit. `whole`: the unit has not kept to its slots.
  LogPoint PointOfUnit(const ShardWork& work, ShardHost& host, storage::Lsn end, bool whole);

  EventLoop* const loop_;
  Loop* const api_;
  Node* const node_;
  ShardLocks* const locks_;
  SharedLocks& shared_;
  HomeShards* const home_;
  MemoryLimit* const memory_;
  LaneMemory lane_memory_;
  CommandMeter* const meter_;
  const SharedStateTests shared_state_;
  const bool cluster_, sharded_;
  const storage::Saver* saver_ = nullptr;
  bool gating_ = false;
  int64_t lease_checked_ms_ = -1;  // when the node last had its lease
  int64_t users_checked_ms_ = -1;  // when it last knew the current users
  Unit unit_;
  LogPoints observed_;
};

inline void Executor::FindPoint(ShardHost& host, uint16_t slot, storage::Lsn end, bool write, LogPoint* point) {
  *point = {.shard = host.index, .write = write, .wrote = end, .read_only = !write};
  if (host.log() == nullptr) return write ? host.unlogged_writes().Note(slot) : void();
  if (end == 0 && !gating_) return;
  const ShardHost::State& state = host.shared_state();
  const bool whole = slot == storage::kNoSlot;
  const size_t local = host.LocalOf(slot);
  // In shared mode, ShardHost::AppendStaged has done this.
  if (end != 0 && !shared_.active()) (whole ? host.state().whole : host.state().slots[local]) = end;
  point->fenced = state.gate.routing->governs();
  if (!gating_) return;
  point->need = !whole             ? std::max(storage::LoadShared(state.slots[local]), state.whole)
                : shared_.active() ? host.end()
                                   : host.log()->end();
  // A key can predate an in-memory log, and so have no LSN. A read of that key must still be confirmed.
  if (point->fenced && point->need == 0) point->need = 1;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_EXECUTOR_H_
