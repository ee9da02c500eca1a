// What the rows of admission_table.h can see, and how they answer.
#ifndef SKEIN_NODE_SHARDS_ADMISSION_REQUEST_H_
#define SKEIN_NODE_SHARDS_ADMISSION_REQUEST_H_

#include "node/config/check.h"
#include "node/shards/executor.h"

namespace skein::node::admission {

// Where the full path applies a row.
enum Checkpoint : uint32_t {
  kAtStart = 1 << 0,       // A command or a unit is about to run on a shard.
  kAtWatch = 1 << 1,       // WATCH is about to run.
  kAtSharedPop = 1 << 2,   // A write under slot locks is about to serve a blocked pop, which shares its admission.
  kAtFirstWrite = 1 << 3,  // A script is about to write for the first time. It cannot be held.
  kAtJoin = 1 << 4,        // A script reaches another shard. A hold makes it start again with all shards.
  kAtForcedJoin = 1 << 5,  // The same for a script that cannot start again, and so fails if it is held.
  // These six have no `host`.
  kAtQueue = 1 << 6,          // A command is queued after MULTI. It cannot be held.
  kBeforeLocks = 1 << 7,      // A client's command is about to take locks. One with keys may skip this. It only holds.
  kAtSession = 1 << 8,        // A command runs without a shard.
  kAtExemptSession = 1 << 9,  // The same for a command that ends a script, or that uses only the data of other nodes.
  kBeforeUnit = 1 << 10,      // These two come before and after kAtStart on each of the unit's shards.
  kAfterShardsOfUnit = 1 << 11,
  // A prepared part is about to run or end, or a question about a transaction is about to be answered. Only the node's
  // role and its log may stop that.
  kAtPreparedPart = 1 << 12,
  // Marks adjacent rows that are all applied to the loop's gate, and then once more to the shard's.
  kWithBothGates = 1 << 13,
};

// How often the shortcuts evaluate a row's condition, which determines what it may depend on.
enum Sampling : uint32_t {
  kPerBatch = 1 << 0,    // without a lock: the loop's gate and the database
  kPerSlot = 1 << 1,     // without a lock, for each command: also its slot
  kPerShard = 1 << 2,    // once for a run: what cannot change while the loop holds the shard's lock
  kPerCommand = 1 << 3,  // with the lock, for each command: also its slot
  kPerWrite = 1 << 4,    // with the lock, for each write: also what other threads change at any time
  kForMemory = 1 << 5,   // after kPerWrite, because these rows may evict or allocate
  kPerGate = kPerBatch | kPerShard,
};

// The node as a shortcut sees it, without a command.
struct State {
  Executor& executor;
  ShardHost* host = nullptr;
  uint16_t slot = storage::kNoSlot;
  uint32_t db = 0;
  bool may_read = true, transaction = false;
  ShardLane* lane = nullptr;                       // for a write under slot locks
  MemoryLimit::RunAllowance* allowance = nullptr;  // for a write of a run under exclusive locks
  const WriteGate* gate = &loop_gate();            // the loop's or the shard's; see Sampling and kWithBothGates
  bool any_key = false;                            // the command may use keys of other slots

  const WriteGate& loop_gate() const { return executor.home_->gate(); }
  const ShardHost::State& shard() const { return host->shared_state(); }
  const storage::PendingTransactions& transactions() const { return host->shared_shard().transactions(); }
  const Config& config() const { return executor.loop_->config(); }
  int64_t now_unix_ms() const { return executor.loop_->now_unix_ms(); }
  ShardSet& shards() const { return executor.locks_->shards(); }
  ShardIndexes& indexes() const { return shards().indexes(); }
  MemoryLimit& memory() const { return *executor.memory_; }
  LoopStats& stats() const { return executor.loop_->stats(); }
  const storage::Saver* saver() const { return executor.saver_; }
  bool AwaitsSharedState(const ShardWork& work) const {
    return executor.shared_state_.awaited_by(*executor.node_, *work.spec, work.argv, executor.meter_->has_monitors());
  }
  bool KnowsUsers() const { return executor.KnowsUsers(); }
  bool shares_locks() const { return executor.shared_.active(); }
  // Other loops keep changing what the log's answer depends on, so a lane asks only once for a batch. A snapshot is
  // asked before each write, because a small command can make it copy large values.
  bool HasLogRoom() const {
    if (lane != nullptr && lane->checked().log) return true;
    const bool has_room = host->shared_shard().MayWrite().ok();
    if (lane != nullptr) lane->checked().log = has_room && !host->snapshot_running();
    return has_room;
  }
  // Whether the write fits into memory that the loop has been granted in advance. It may evict.
  bool ReserveMemory() const {
    if (lane != nullptr) return executor.lane_memory_.BeforeWrite(*lane);
    return allowance != nullptr ? allowance->BeforeWrite(*host) : memory().HasSpareRoom(*host);
  }
};

// A command or a unit on the full path.
struct Request : State {
  Request(Executor& executor, Checkpoint at, const ShardWork& work, ShardHost* host, ReplyWriter* reply)
      : State{executor, host, work.slot, work.caller.db}, at(at), work(work), reply(reply) {
    // In an unsharded cluster any slot stands for all, so FLUSHALL and searches are routed like commands on keys.
    if (host != nullptr && !keyed() && !Sharded(config()) && (has(kFlagWrite) || work.AnyHas(kFlagUsesAllSlots)))
      slot = 0;
    routed = slot != storage::kNoSlot && config().cluster_enabled;
  }

  const CommandSpec& spec() const { return *work.judged_as; }
  bool has(uint32_t flags) const { return (spec().flags & flags) != 0; }
  bool keyed() const { return work.slot != storage::kNoSlot; }
  bool uses_data() const { return host != nullptr || spec().scope == Scope::kAllShards; }
  bool needs_memory() const { return has(kFlagDenyOom) && last_refusal.ok(); }
  // The rows are inlined with all that they call, which must not include the code of eviction.
  [[gnu::noinline]] bool AwaitsMemory() const { return memory().HoldsWrite(work, *host); }
  [[gnu::noinline]] bool MakeRoom() const { return memory().HasRoom(*host); }
  [[gnu::noinline]] bool StopsForKeyLocks() {
    const Routing& routing = *shard().gate.routing;
    // A script that reaches another storage shard has not said which keys it needs there.
    const bool joins = at == kAtJoin || at == kAtForcedJoin;
    const auto wait =
        shard().key_lock_waits.Check(transactions(), routing, work, joins, now_unix_ms(), ForwardTimeoutMs(config()));
    if (wait == KeyLockWaits::Verdict::kFree) return false;
    if (wait == KeyLockWaits::Verdict::kWait && at != kAtForcedJoin) return Hold();
    return Refuse("TRYAGAIN A key is locked by a transaction that waits for another shard: see CLUSTER DOCTOR");
  }

  // These record the decision, and return whether it is final. Refused is for an error that has been written already.
  bool Hold() {
    how = WorkResult::kNoRoom;
    return true;
  }
  bool Refused(RefusalKind kind) {
    if (IsRefusal(kind)) how = WorkResult::kRefused;
    return IsRefusal(refusal = kind);
  }
  bool Refuse(const char* error, RefusalKind kind = RefusalKind::kOther) {
    reply->Error(error);
    return Refused(kind);
  }
  bool NotPrimary(const char* error) { return Refuse(error, RefusalKind::kNotPrimary); }
  bool Redirect(const WriteGate& by, Verdict why) {
    return Refused(by.Refuse(why, slot, work.caller, config(), reply));
  }
  // Unless `status` is OK, this refuses the command if no later row stops it.
  bool RefuseLast(const absl::Status& status) {
    last_refusal.Update(status);
    return false;
  }

  const Checkpoint at;
  const ShardWork& work;
  ReplyWriter* const reply;
  std::span<ShardHost* const> hosts;  // of a unit
  bool routed = false, log_failed = false;
  WorkResult how = WorkResult::kRan;
  RefusalKind refusal = RefusalKind::kNone;
  absl::Status last_refusal;
};

}  // namespace skein::node::admission

#endif  // SKEIN_NODE_SHARDS_ADMISSION_REQUEST_H_
