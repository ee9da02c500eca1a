// One run of a script on a loop. It decides which of the script's commands may run, and on which storage shards. The
// commands go through the executor, as part of the unit that the EVAL or FCALL has begun.
//
// A script starts with the lock of its keys' storage shard, and locks others on first access. It restarts instead of
// waiting for one. Before its first write, it locks all storage shards that it may use, and checks that they all accept
// writes. No failover, migration or change of role can reach a locked shard, so nothing is checked after that.
//
// A script that is proven to stay in the slots of its keys holds only those, and takes no further lock.
#ifndef SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_
#define SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "node/api/call.h"
#include "node/scripting/long_script.h"
#include "node/scripting/script_environment.h"
#include "node/scripting/scripts.h"
#include "node/scripting/vm.h"
#include "node/stats/command_infos.h"

namespace skein::node {

// Whether a scripting command is FCALL or FCALL_RO.
inline bool CallsFunction(const CommandSpec& spec) { return spec.name[0] == 'f'; }

// If `user` is null, every command is allowed.
AclAnswer CheckScriptCommand(const CommandInfos& commands, const User* user, Args command, uint32_t db);

class ScriptRun final : public ScriptHost {
 public:
  // `call` must outlive this. `flags` are ScriptFlag bits. `may_restart`: nothing but the script's writes would keep it
  // from running a second time.
  ScriptRun(const ScriptEnvironment* env, const Call& call, const UserPtr& user, Args keys, uint8_t flags,
            bool may_restart);

  // A failed allocation ends the process, as it does outside a script. Without noexcept, Lua would catch the exception
  // and leave a change half done.
  void Execute(Words command, ReplyWriter* reply) noexcept override;
  AclAnswer CheckAcl(Words command) const override {
    return CheckScriptCommand(env_.meter->commands(), user_.get(), command, db());
  }
  void OnProgress() noexcept override { long_.Look(ReadCycles()); }

  // For the debugger: commands run on this copy instead of the data.
  void set_scratch(storage::Shard* shard) { scratch_ = shard; }
  // Whether the script has been aborted, and must run again with all storage shards.
  bool restarts() const { return restarts_; }
  bool needed_all_shards() const { return needed_all_shards_; }
  // Unless it restarts, call this after the script's reply has been written at `start`.
  void End(size_t start);
  RunningScript Describe() const;
  // Whether the script runs on a replica whose primary has failed. The primary's successor cannot read the logs that
  // the script has locked.
  bool DelaysFailover() const;
  const char* overdue() const { return long_.overdue(); }
  uint32_t db() const { return inner_.caller.db; }

 private:
  void RunCommand(Words command, ReplyWriter* reply);
  // Whether the client sees the cluster as a single server, although the script can reach only this node.
  bool ExpectsWholeCluster() const;
  // Whether a command without keys would miss the keys or subscribers of other nodes.
  bool MissesOtherNodes(const CommandSpec& spec, Words command) const;
  // These write the error if they return false or null.
  bool MayRun(const CommandInfo& info, Words command, ReplyWriter* reply);
  bool MayBeginToWrite(const CommandSpec& spec, ReplyWriter* reply);
  bool AcceptsWrites(const CommandSpec& spec, ShardHost& host, ReplyWriter* reply);
  bool MayTouchKeys(const CommandInfo& info, Words command, ReplyWriter* reply);
  bool HasAddressSpace(const CommandSpec& spec, Words command, ReplyWriter* reply);
  bool MayTouchAll(const CommandSpec& spec, Words command, ReplyWriter* reply);
  bool MayTouch(const CommandSpec& spec, std::string_view key, uint16_t slot, ReplyWriter* reply);
  // Selects the storage shard for the next command, and locks it if necessary.
  bool Use(ShardHost& host, ReplyWriter* reply);
  bool Join(ShardHost& host, ReplyWriter* reply);
  // Joins all storage shards that the script may use, before it does something that a restart would repeat.
  bool JoinAll(ReplyWriter* reply);

  bool Holds(const ShardHost& host) const {
    return env_.locks->Holds(host) || env_.locks->shared().lane(host) != nullptr;
  }
  // Ends a command that needs more than the script's slot locks.
  bool ExceedSlots(uint16_t slot, ReplyWriter* reply);
  // Whether the script or its transaction has written.
  bool has_written() const { return written_ || follows_write_; }
  bool restartable() const { return may_restart_ && !written_; }
  bool Restart(ReplyWriter* reply);

  const ScriptEnvironment& env_;
  ShardSet& shards_;
  const Call& call_;
  const Args keys_;
  const uint8_t flags_;
  const bool may_restart_;
  const bool follows_write_;  // An earlier command of its transaction has written.
  const uint64_t spills_;
  UserPtr user_;                     // the user as of the script's start; null if everything is allowed
  Call inner_;                       // the command that the script is running
  std::optional<storage::Key> key_;  // the first key of inner_
  std::vector<uint32_t> positions_;
  uint16_t slot_;  // the slot of the script's keys or, if it has none, of its first access
  storage::Shard* scratch_ = nullptr;
  bool written_ = false;
  bool write_refused_ = false;
  bool lacked_memory_ = false;  // A command has failed for that reason.
  bool interrupted_ = false;    // After a write, a command has failed because of the node's state.
  bool needed_all_shards_ = false, restarts_ = false;
  size_t record_memory_ = 0;  // estimated memory of the writes so far, if address space is limited
  LongScript long_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_
