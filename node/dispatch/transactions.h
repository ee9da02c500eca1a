// MULTI, EXEC, DISCARD, WATCH and UNWATCH. One per loop, used only on its thread.
//
// A session queues what comes after MULTI. EXEC locks the slots or storage shards that these commands need, and runs
// them in order as one unit. Only an administrative command that answers later, such as BGSAVE, breaks that order: it
// and the administrative commands after it finish when the locks have been released (PendingExec).
#ifndef SKEIN_NODE_DISPATCH_TRANSACTIONS_H_
#define SKEIN_NODE_DISPATCH_TRANSACTIONS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/dispatch/blocking.h"
#include "node/dispatch/key_locks.h"
#include "node/dispatch/prepared.h"
#include "node/dispatch/responder.h"
#include "node/dispatch/script_engine.h"
#include "node/shards/executor.h"

namespace skein::node {

class Transactions {
 public:
  Transactions(EventLoop* loop, Responder* responder, ShardLocks* locks, HomeShards* home, Executor* executor,
               CommandMeter* meter, CommitQueue* commits, Blocking* blocking, ScriptEngine* scripts, KeyLocks* keys);

  // Executes MULTI, EXEC, DISCARD, WATCH or UNWATCH.
  Outcome Execute(ClientSession& s, Prepared& p, Args argv);
  // Any other command after MULTI.
  Outcome Queue(ClientSession& s, Prepared& p, Args argv);
  // Refuses EXEC with this error, and discards the transaction.
  Outcome Abort(ClientSession& s, Prepared& p, Responder::Write write);
  // Forgets what the session has queued, and what it watches.
  void Discard(ClientSession& s);

  // Returns the next postponed command of s.exec, which the caller pops after running it. Returns nullopt once EXEC has
  // been answered.
  std::optional<Args> NextPostponed(ClientSession& s);

  // Sessions that watch keys.
  size_t watchers() const { return watchers_; }
  void OnLeave(const ClientSession& s);
  void OnArrive(ClientSession& s);

  // ---- The steps of EXEC, which PartRunner uses too
  // What a transaction needs before it can run.
  struct Plan {
    QueuedCommands::Views words;
    absl::InlinedVector<QueuedCall, 8> calls;
    absl::InlinedVector<ShardHost*, 8> hosts;  // in ascending order; empty if any storage shard will do
    uint16_t slot = storage::kNoSlot, channel_slot = storage::kNoSlot;
    uint32_t flags = 0;
    bool whole = false;
    bool writes_undeclared = false, calls_function = false, keeps_state = false;  // of any of its scripts
    bool keeps_to_slots = false;  // it can run under slot locks, and KeyLocks has its keys
    bool several_slots = false;   // Set it before MakePlan to allow keys in several slots.
    Reach reach = Reach::kNamedKeys;
  };

  // Returns the error, or null.
  const char* MakePlan(const Transaction& t, Plan* plan);
  // Checks permissions and takes the locks. Returns nullopt if the transaction may now be admitted. Otherwise the
  // session has been parked, or `abort` has been called with an error. Call ShardLocks::UnlockLuaState afterwards.
  std::optional<Outcome> Acquire(ClientSession& s, const Transaction& t, Plan* plan,
                                 absl::FunctionRef<Outcome(const char*)> abort);
  // Describes the transaction to the Executor. Writes the error and returns nullopt if this node does not serve its
  // shard channel.
  std::optional<ShardWork> WorkOf(const CommandSpec& exec, Args argv, const Caller& caller, const Plan& plan,
                                  ReplyWriter* reply) const;
  bool WatchedKeyChanged(const Transaction& t);
  // Runs one command of the unit. With Caller::dry_run, it is not counted.
  void RunCommand(ClientSession& s, const Caller& caller, const QueuedCommands::Command& command, Args argv,
                  ReplyWriter* reply);

 private:
  Transaction& Of(ClientSession& s);
  Outcome Watch(ClientSession& s, Prepared& p, Args argv);
  // Whether a transaction that spans shards is about to change a watched key.
  bool WatchesLockedKey(const Transaction& t);
  Outcome Exec(ClientSession& s, Prepared& p, Args argv);
  // Adds the keys of a queued command to KeyLocks. Returns false if it needs exclusive locks.
  bool AddKeys(const QueuedCommands::Command& command, Args argv, const ScriptEngine::Traits& traits);
  KeyLocks::Result LockSlots(const Transaction& t, const Plan& plan);
  // Takes the plan's exclusive locks. Returns the one that is unavailable, or null on success.
  const ShardLock* Lock(Plan* plan);
  Outcome Run(ClientSession& s, Prepared& p, Args argv, const Plan& plan);
  // Permissions may have changed since the commands were queued. Returns the error for the first that is denied now.
  std::optional<std::string> FindDenial(ClientSession& s, const Plan& plan);
  // For a transaction that changes its own permissions. Writes the error and returns false.
  bool Authorize(ClientSession& s, const QueuedCommands::Command& command, Args argv, ReplyWriter* reply);
  // If the commands at `first` and after it cancel each other (slot_reassignment.h), answers both and returns true.
  bool SkipReassignment(ClientSession& s, const Plan& plan, size_t first, ReplyWriter* reply);
  // Returns the postponed part of the transaction, or null if it is complete.
  std::unique_ptr<PendingExec> RunCommands(ClientSession& s, const Plan& plan, ReplyWriter* reply);

  EventLoop* const loop_;
  Responder* const responder_;
  ShardLocks* const locks_;
  ShardSet& shards_;
  HomeShards* const home_;
  Executor* const executor_;
  CommandMeter* const meter_;
  CommitQueue* const commits_;
  Blocking* const blocking_;
  ScriptEngine* const scripts_;
  KeyLocks* const keys_;
  std::unique_ptr<Transaction> spare_;  // a finished transaction, kept for reuse
  uint64_t watches_ = 0;
  size_t watchers_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_TRANSACTIONS_H_
