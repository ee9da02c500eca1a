#include "node/scripting/script_run.h"

#include <algorithm>
#include <bit>
#include <string>

#include "node/api/allocation_check.h"
#include "node/api/node.h"
#include "node/api/refusals.h"
#include "node/runtime/loops.h"
#include "node/scripting/source.h"
#include "node/shards/admission.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr char kTwoSlots[] = "ERR Script attempted to access keys that do not hash to the same slot";
constexpr char kSeesOneNode[] =
    "ERR In a script, this command would reach only one node of the cluster behind proxy-port: send it outside the "
    "script";
constexpr std::string_view kUnfinished = "INDOUBT The script has not finished, but earlier writes stay in effect:";
constexpr char kOrWholeDatabase[] = ", or use a whole database (skein-admin database HOST:PORT NUMBER whole)";

bool Refuse(ReplyWriter* reply, std::string_view why) {
  reply->Error(why);
  return false;
}

bool RefuseOtherSlot(ReplyWriter* reply, std::string_view why, bool forwarded) {
  if (!forwarded) return Refuse(reply, why);
  return Refuse(reply,
                std::string(why) + ": declare one of its keys and give them all a common hash tag" + kOrWholeDatabase);
}

const char* ErrorOf(Verdict verdict) {
  if (verdict == Verdict::kDown) return "ERR Script attempted to execute a command while the cluster is down";
  if (verdict != Verdict::kDownReadOnly) return "ERR Script attempted to access a non local key in a cluster node";
  return "ERR Script attempted to execute a write command while the cluster is down and readonly";
}

// Whether clients take this reply to mean that the command has not run, and may repeat it.
bool SuggestsNoEffect(std::string_view reply) {
  constexpr std::string_view kCodes[] = {"-CLUSTERDOWN ", "-MASTERDOWN ", "-LOADING ",  "-MISCONF ",  "-NOREPLICAS ",
                                         "-OOM ",         "-READONLY ",   "-TRYAGAIN ", "-UNBLOCKED "};
  return std::ranges::any_of(kCodes, [reply](std::string_view code) { return reply.starts_with(code); });
}

}  // namespace

AclAnswer CheckScriptCommand(const CommandInfos& commands, const User* user, Args command, uint32_t db) {
  const CommandSpec* const spec = commands.Lookup(command);
  if (spec == nullptr || (!spec->subcommands.empty() && command.size() > 1)) return AclAnswer::kUnknownCommand;
  if (!ArityOk(*spec, command.size())) return AclAnswer::kWrongArity;
  return user != nullptr && user->Check(*spec, command, db) ? AclAnswer::kDenied : AclAnswer::kAllowed;
}

ScriptRun::ScriptRun(const ScriptEnvironment* env, const Call& call, const UserPtr& user, Args keys, uint8_t flags,
                     bool may_restart)
    : env_(*env),
      shards_(env->locks->shards()),
      call_(call),
      keys_(keys),
      flags_(flags),
      may_restart_(may_restart),
      follows_write_(env->executor->unit().written),
      spills_(env->outbox->spills()),
      inner_(call),
      slot_(storage::IsWhole(call.caller.db) ? storage::WholeSlot(call.caller.db)
            : keys.empty()                   ? storage::kNoSlot
            : call.first_key != nullptr      ? call.first_key->slot
                                             : storage::KeySlot(keys[0])),
      long_(env, this, call.caller.client_id) {
  inner_.caller.scripted = true;
  inner_.session = nullptr;
  if (!user->allows_all()) user_ = user;
  inner_.script_user = user_.get();
}

void ScriptRun::Execute(Words command, ReplyWriter* reply) noexcept {
  const bool had_written = has_written();
  const size_t start = reply->buffer()->size();
  RunCommand(command, reply);
  const std::string_view answer = reply->buffer()->view().substr(start);
  lacked_memory_ |= answer.starts_with("-OOM ");
  if (had_written && answer.starts_with('-') && SuggestsNoEffect(answer)) interrupted_ = true;
}

void ScriptRun::RunCommand(Words command, ReplyWriter* reply) {
  CommandInfo* const info = env_.meter->commands().Find(command);
  const CommandSpec* const spec = info == nullptr ? nullptr : info->stats.spec;
  inner_.argv = command;
  inner_.first_key = nullptr;
  inner_.shard = nullptr;
  if (spec == nullptr || (!spec->subcommands.empty() && command.size() > 1)) {
    return reply->Error("ERR Unknown Redis command called from script");
  }
  if (!MayRun(*info, command, reply)) {
    if (!restarts_) ++info->stats.rejected_calls;
    return;
  }
  written_ = written_ || (spec->flags & kFlagWrite) != 0;
  inner_.spec = spec;
  ReplyBudget budget = env_.connections->limits().Budget(inner_.caller);
  ReplyWriter limited(reply->buffer(), reply->resp(), &budget);
  inner_.reply = &limited;
  inner_.caller.resp = static_cast<uint8_t>(reply->resp());
  env_.executor->RunInside(inner_, *info);
  inner_.reply = nullptr;
  if (limited.overflowed()) {
    limited.Discard();
    reply->Error("ERR the command has run, but its reply exceeds script-memory-limit or the available memory");
  }
  long_.Look(env_.loop->latest_cycles());
}

bool ScriptRun::MayRun(const CommandInfo& info, Words command, ReplyWriter* reply) {
  const CommandSpec& spec = *info.stats.spec;
  if (!ArityOk(spec, command.size()))
    return Refuse(reply, "ERR Wrong number of args calling Redis command from script");
  if (!info.for_scripts) return Refuse(reply, "ERR This Redis command is not allowed from script");
  if (env_.home->gate().guard.stale && (spec.flags & kFlagStale) == 0)
    return Refuse(reply, "ERR Can not execute the command on a stale replica");
  if (user_ != nullptr) {
    const std::optional<std::string> error = env_.loop->loops().acl().Authorize(
        *user_, spec, command, db(), AclContext::kScript, env_.connections->Find(call_.caller.client_id));
    if (error.has_value()) return Refuse(reply, *error);
  }
  if ((flags_ & kScriptNoWrites) != 0 && ((spec.flags & kFlagWrite) != 0 || info.publishes)) {
    return Refuse(reply, "ERR Write commands are not allowed from read-only scripts.");
  }
  if (storage::MayRefuseMemory() && !HasAddressSpace(spec, command, reply)) return false;
  if (spec.keys.empty() && ExpectsWholeCluster() && MissesOtherNodes(spec, command))
    return Refuse(reply, std::string(kSeesOneNode) + (CoversDatabase(spec) ? kOrWholeDatabase : ""));
  if (spec.scope == Scope::kSession) return !info.publishes || JoinAll(reply);
  if (env_.locks->shared().active() && !info.keeps_to_keys) return ExceedSlots(storage::kNoSlot, reply);
  if (!(spec.keys.empty() ? MayTouchAll(spec, command, reply) : MayTouchKeys(info, command, reply))) return false;
  if ((spec.flags & kFlagWrite) == 0 || has_written() || MayBeginToWrite(spec, reply)) return true;
  write_refused_ = true;
  return false;
}

bool ScriptRun::ExpectsWholeCluster() const { return call_.session != nullptr && call_.session->state().forwarded; }

bool ScriptRun::MissesOtherNodes(const CommandSpec& spec, Words command) const {
  const Routing& routing = env_.home->routing();
  const std::string_view name = spec.parent != nullptr ? spec.parent : spec.name;
  if (name == "pubsub") return routing.topology()->nodes.size() > 1;
  if (storage::IsWhole(db()) && CoversDatabase(spec)) return false;
  if (spec.scope != Scope::kAllShards || routing.topology()->me().slot_count == bus::kSlots) return false;
  // A pattern with the hash tag of the script's keys matches nothing elsewhere. KEYS knows the slot of a pattern.
  std::string_view as_keys[] = {"keys", name == "keys" ? command[1] : "*"};
  for (size_t i = 2; name == "scan" && i + 1 < command.size(); i += 2) {
    if (IsWord(command[i], "match")) as_keys[1] = command[i + 1];
  }
  const Args words(as_keys);
  return env_.meter->commands().FindOriginal(words)->stats.spec->route(words) != slot_ || !routing.Plain(slot_);
}

// Unlike maxmemory, this also stops a script that has begun to write, because the process would not survive it.
bool ScriptRun::HasAddressSpace(const CommandSpec& spec, Words command, ReplyWriter* reply) {
  size_t bytes = MemoryToWrite(command);
  // All its writes form one log record, whose buffer grows by doubling.
  const size_t record = record_memory_ + ((spec.flags & kFlagWrite) != 0 ? bytes : 0);
  if (storage::IsAddressSpaceLimited()) {
    if (std::bit_width(record) != std::bit_width(record_memory_)) bytes = record + record_memory_;
  } else if (record / storage::kLargeAllocation != record_memory_ / storage::kLargeAllocation) {
    // A container counts only resident pages. The earlier writes are among them, and need room for one more copy.
    bytes += record_memory_ / storage::kCopiesOfWrite;
  }
  if (!((spec.flags & kFlagDenyOom) != 0 ? storage::CanAllocate(bytes) : FitsAddressSpace(bytes))) {
    return Refuse(reply, AllocationError(bytes));
  }
  record_memory_ = record;
  return true;
}

bool ScriptRun::AcceptsWrites(const CommandSpec& spec, ShardHost& host, ReplyWriter* reply) {
  const ShardWork work{&spec, &spec, call_.caller, {}, nullptr, storage::kNoSlot, false};
  return admission::Check<admission::kAtFirstWrite>(*env_.executor, work, &host, reply).how != WorkResult::kRefused;
}

bool ScriptRun::MayBeginToWrite(const CommandSpec& spec, ReplyWriter* reply) {
  const Executor::Unit& unit = env_.executor->unit();
  // The other commands of the transaction write in any case.
  if (call_.caller.queued && unit.admits_writes) return true;
  if (!JoinAll(reply)) return false;
  if (!std::ranges::all_of(unit.hosts, [&](ShardHost* host) { return AcceptsWrites(spec, *host, reply); }))
    return false;
  if ((flags_ & kScriptUndeclared) != 0 && (spec.flags & kFlagDenyOom) != 0 && unit.over_memory)
    return Refuse(reply, kOutOfMemory);
  if (unit.write_refused) return Refuse(reply, "ERR An earlier script of the transaction was not allowed to write");
  // See ShardWork::writes_undeclared. A script without keys has no slot until it runs.
  if (keys_.empty() && slot_ != storage::kNoSlot && shards_.OfSlot(slot_).shared_state().gate.routing->Moving(slot_))
    return Refuse(reply, "TRYAGAIN The script does not declare its keys, and their slot is being migrated");
  return true;
}

bool ScriptRun::MayTouchKeys(const CommandInfo& info, Words command, ReplyWriter* reply) {
  const CommandSpec& spec = *info.stats.spec;
  if (info.single_key != 0) {
    const std::string_view name = command[info.single_key];
    const bool hashed = call_.first_key != nullptr && call_.first_key->bytes == name;
    key_ = hashed ? *call_.first_key : storage::Key(name, storage::KeySlot(db(), name));
    key_->bytes = name;
    inner_.first_key = &*key_;
    return MayTouch(spec, name, key_->slot, reply);
  }
  // Without valid keys the command itself finds the error, on any shard.
  if (!FindKeys(spec, command, &positions_) || positions_.empty())
    return Use(*env_.executor->unit().hosts.front(), reply);
  const uint16_t first = storage::KeySlot(db(), command[positions_[0]]);
  return std::ranges::all_of(positions_, [&](uint32_t i) {
    const uint16_t slot = i == positions_[0] ? first : storage::KeySlot(db(), command[i]);
    return slot != first && Sharded(*call_.config) ? RefuseOtherSlot(reply, kTwoSlots, ExpectsWholeCluster())
                                                   : MayTouch(spec, command[i], slot, reply);
  });
}

bool ScriptRun::MayTouchAll(const CommandSpec& spec, Words command, ReplyWriter* reply) {
  env_.executor->unit().beyond_slot = true;
  if (storage::IsWhole(db()) && CoversDatabase(spec) && (spec.flags & kFlagWrite) == 0)
    return Use(shards_.OfSlot(slot_), reply);
  if (const std::optional<uint16_t> slot = spec.route != nullptr ? spec.route(command) : std::nullopt) {
    return Use(shards_.OfSlot(*slot), reply);
  }
  if (spec.scope == Scope::kShard) return true;  // it only writes its error
  return std::ranges::all_of(shards_.hosts(), [&](ShardHost* host) { return Use(*host, reply); });
}

bool ScriptRun::MayTouch(const CommandSpec& spec, std::string_view key, uint16_t slot, ReplyWriter* reply) {
  ShardHost& host = shards_.OfSlot(slot);
  if (slot == slot_ && Holds(host) && host.shared_state().gate.routing->Plain(slot)) [[likely]]
    return Use(host, reply);
  if (Sharded(*call_.config) && slot != slot_ && slot_ != storage::kNoSlot && (flags_ & kScriptCrossSlot) == 0) {
    const bool foreign = env_.home->routing().state(slot) == SlotState::kForeign;
    return RefuseOtherSlot(reply, foreign ? ErrorOf(Verdict::kMoved) : kTwoSlots, ExpectsWholeCluster());
  }
  if (SharedLocks& shared = env_.locks->shared(); shared.active() && !shared.slots().Holds(slot))
    return ExceedSlots(slot, reply);
  if (!Holds(host) && !Join(host, reply)) return false;
  // In a slot that moves, a key that is not here may be at the other end. Those that it has declared were here, in
  // the database that it started in.
  const auto presence = [&] {
    const bool here =
        (db() == call_.caller.db && std::ranges::find(keys_, key) != keys_.end()) ||
        env_.locks->ShardOf(host)->Find(db(), storage::Key(key, slot), storage::Shard::Touch::kNo) != nullptr;
    return Routing::Presence{.missing = here ? 0u : 1u,
                             .existing = here ? 1u : 0u,
                             .undeclared = UsesUndeclaredKeys({&spec, inner_.argv}, db(), *call_.config)};
  };
  const Verdict verdict = host.shared_state().gate.routing->Decide(
      slot, spec, call_.caller, /*multiple_keys=*/true, call_.config->cluster_allow_reads_when_down, presence);
  if (verdict != Verdict::kServe) {
    interrupted_ = interrupted_ || has_written();
    if (Sharded(*call_.config) && verdict == Verdict::kMoved && slot != slot_)
      return RefuseOtherSlot(reply, ErrorOf(verdict), ExpectsWholeCluster());
    if (Sharded(*call_.config) && verdict != Verdict::kClosedDatabase) return Refuse(reply, ErrorOf(verdict));
    host.shared_state().gate.routing->WriteRedirect(verdict, slot, *call_.config, call_.caller, reply);
    return false;
  }
  if (slot != slot_) env_.executor->unit().beyond_slot = true;
  if (slot_ == storage::kNoSlot) slot_ = slot;
  return Use(host, reply);
}

bool ScriptRun::Use(ShardHost& host, ReplyWriter* reply) {
  if (!Holds(host) && !Join(host, reply)) return false;
  if (scratch_ != nullptr && scratch_->index() != host.index) {
    return Refuse(reply, "ERR keys of several storage shards can only be debugged after SCRIPT DEBUG SYNC");
  }
  inner_.shard = scratch_ != nullptr ? scratch_ : env_.locks->ShardOf(host);
  return true;
}

bool ScriptRun::JoinAll(ReplyWriter* reply) {
  if (!MayCrossShards(flags_)) return true;
  needed_all_shards_ = true;
  return std::ranges::all_of(shards_.hosts(), [&](ShardHost* host) { return Holds(*host) || Join(*host, reply); });
}

bool ScriptRun::Join(ShardHost& host, ReplyWriter* reply) {
  DCHECK(!has_written());
  ShardLocks& locks = *env_.locks;
  Executor& executor = *env_.executor;
  if (!locks.TryLock(host)) {
    if (restartable()) return Restart(reply);
    // Only a step of the debugger gets here. No loop blocks on a lock that is held long, so there is no deadlock.
    locks.MarkLong();
    if (!locks.Lock(host)) return Refuse(reply, "TRYAGAIN another script is using these keys");
  }
  const ShardWork work{call_.spec,   &JudgedAs(executor.unit().may_write ? uint32_t{kFlagMayReplicate} : 0),
                       call_.caller, {},
                       nullptr,      storage::kNoSlot,
                       false};
  const ShardDone admitted = restartable() ? admission::Check<admission::kAtJoin>(executor, work, &host, reply)
                                           : admission::Check<admission::kAtForcedJoin>(executor, work, &host, reply);
  if (admitted.how != WorkResult::kRan) {
    locks.Unlock(host);
    if (admitted.how == WorkResult::kRefused) return false;
    // The checks of a script that starts with all shards can wait.
    return restartable() ? Restart(reply) : Refuse(reply, "TRYAGAIN the script cannot wait for these keys");
  }
  executor.Join(host);
  return true;
}

bool ScriptRun::ExceedSlots(uint16_t slot, ReplyWriter* reply) {
  if (restartable() && env_.outbox->spills() == spills_) return Restart(reply);
  // The proof leaves only a key of another node, which would be refused under any lock.
  DCHECK(slot != storage::kNoSlot && env_.home->routing().state(slot) == SlotState::kForeign);
  interrupted_ = interrupted_ || has_written();
  return RefuseOtherSlot(reply, ErrorOf(Verdict::kMoved), ExpectsWholeCluster());
}

bool ScriptRun::Restart(ReplyWriter* reply) {
  restarts_ = true;
  Abort("ERR the script starts again");
  return Refuse(reply, aborted());
}

void ScriptRun::End(size_t start) {
  Executor& executor = *env_.executor;
  if (write_refused_ && !written_) executor.unit().write_refused = true;
  env_.loop->FreshenClock();
  Buffer& out = *call_.reply->buffer();
  const bool fails = out.view().substr(start).starts_with('-');
  const bool heap_is_full = fails && out.view().substr(start + 1).starts_with(kScriptOutOfMemory);
  // The later writes of its transaction may rely on what it has failed to do.
  if (heap_is_full || (fails && lacked_memory_)) executor.unit().lacks_memory = true;
  if (!has_written()) return;
  const auto outdated = [&](ShardHost* host) { return executor.Outdated(*host, slot_); };
  const bool deposed =
      written_ && (!executor.HasLease() || (long_.attended() && std::ranges::any_of(executor.unit().hosts, outdated)));
  if (deposed) {
    out.Truncate(start);
    call_.reply->Error(
        "UNBLOCKED this node has lost the right to write while the script ran: what it wrote may be lost");
  }
  const std::string_view answer = out.view().substr(start);
  if (!answer.starts_with('-')) return;
  const std::string_view error = answer.substr(0, answer.find('\r'));
  const bool unfinished = interrupted_ || (heap_is_full && !deposed);
  // An error that the script has made up is its result. Only quorum mode rules out a repetition even then.
  if (!unfinished && !deposed && !(env_.home->routing().governed() && SuggestsNoEffect(answer))) return;
  const std::string in_doubt = InDoubt(error, unfinished ? kUnfinished : kInDoubt);
  out.Truncate(start);
  call_.reply->Error(in_doubt);
}

bool ScriptRun::DelaysFailover() const {
  const bus::Topology* const known = env_.home->routing().topology();
  if (has_written() || known == nullptr || known->me().primary) return false;
  const bus::TopologyPtr newest = call_.node->topology();
  if (newest->me().primary) return true;
  const bus::NodeIndex primary = newest->me().primary_index;
  return primary < newest->nodes.size() && (newest->nodes[primary].pfail || newest->nodes[primary].fail);
}

RunningScript ScriptRun::Describe() const {
  return {.spec = call_.spec,
          .command = call_.argv,
          .caller = call_.caller,
          .is_function = CallsFunction(*call_.spec),
          .has_written = has_written(),
          .duration_ms = long_.duration_ms()};
}

}  // namespace skein::node
