#include "node/scripting/loop_scripts.h"

#include <algorithm>

#include "node/api/refusals.h"
#include "node/runtime/loops.h"
#include "node/scripting/debug_session.h"
#include "node/scripting/script_run.h"
#include "node/scripting/source.h"
#include "node/util/available_memory.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

constexpr size_t kFirstKey = 3;  // behind the name, the routine, and how many keys there are
constexpr size_t kMaxDebugged = 16;

bool TakesSource(const CommandSpec& spec) { return !CallsFunction(spec) && spec.name[4] != 's'; }  // not "evalsha"

// Whether a routine, whose keys are in `db`, cannot leave their slots.
bool KeepsToSlots(const Routine& routine, uint32_t db, const Config& config) {
  if (!Sharded(config)) return routine.reach == ScriptReach::kDeclaredKeys;
  // Here the keys of one command are in one slot, as are all keys of a whole database or of a script without the flag.
  const bool cross_slot = (routine.flags & kScriptCrossSlot) != 0 && !storage::IsWhole(db);
  return routine.reach <= (cross_slot ? ScriptReach::kDeclaredFirstKeys : ScriptReach::kAnyKeys);
}

uint8_t FlagsOf(const CommandSpec& spec, const Routine* routine, uint32_t db, const Config& config) {
  const uint8_t of_command = (spec.flags & kFlagReadonly) != 0 ? kScriptNoWrites : 0;
  if (routine == nullptr) return kFlagsWithoutShebang | of_command;
  return routine->flags | of_command | (KeepsToSlots(*routine, db, config) ? kScriptKeepsToKeys : 0);
}

// What is wrong with the number of keys, or null.
const char* CountKeys(const CommandSpec& spec, Args argv, size_t* keys) {
  int64_t count = 0;
  if (!ParseInt64(argv[2], &count)) {
    return CallsFunction(spec) ? "ERR Bad number of keys provided" : "ERR value is not an integer or out of range";
  }
  if (count < 0) return "ERR Number of keys can't be negative";
  *keys = static_cast<size_t>(count);
  return *keys > argv.size() - kFirstKey ? "ERR Number of keys can't be greater than number of args" : nullptr;
}

}  // namespace

LoopScripts::LoopScripts(const ScriptEnvironment& env, ScriptSources* scripts, LibrarySources* libraries,
                         StatefulLibraries* stateful)
    : env_(env),
      scripts_(scripts, [this](Args command) { return env_.meter->commands().Lookup(command); }),
      functions_(libraries, [this](Args command) { return env_.meter->commands().Lookup(command); }),
      stateful_(*stateful) {}

LoopScripts::~LoopScripts() = default;

void LoopScripts::Configure(const Config& config) {
  // The default limit is more than a small container has.
  static const size_t safe_limit = std::max(ClientMemory::kMinAutomaticLimit, AvailableMemory() / 3);
  memory_limit_ = std::min<size_t>(config.script_memory_limit, safe_limit);
  scripts_.set_memory_limit(memory_limit_);
  functions_.set_memory_limit(memory_limit_);
}

FunctionCache& LoopScripts::StatefulFunctions() {
  CHECK(env_.locks->holds_lua_state());
  stateful_.cache.set_memory_limit(memory_limit_);
  stateful_.cache.FollowStateful(functions_);
  return stateful_.cache;
}

void LoopScripts::TidyOwnCaches() {
  scripts_.Tidy();
  functions_.Update();
  functions_.CollectSome();
}

void LoopScripts::Tick() {
  TidyOwnCaches();
  if (env_.loop->index() != 0 || stateful_.memory == 0 || !env_.locks->TryLockLuaState()) return;
  if (!functions_.outdated()) StatefulFunctions().CollectSome();
  stateful_.memory = stateful_.cache.memory();
  env_.locks->UnlockLuaState();
}

const Routine* LoopScripts::Find(const CommandSpec& spec, std::string_view word, ReplyWriter* reply) {
  const auto refuse = [reply](std::string_view why) -> const Routine* {
    if (reply != nullptr) reply->Error(why);
    return nullptr;
  };
  if (CallsFunction(spec)) {
    const Routine* const function = functions_.Find(word);
    return function != nullptr ? function
                               : refuse(env_.home->gate().guard.loading ? kLoading : "ERR Function not found");
  }
  if (TakesSource(spec)) {
    const absl::StatusOr<const Routine*> script = scripts_.BySource(word, /*stays=*/false);
    return script.ok() ? *script : refuse(TextOf(script.status()));
  }
  const Routine* const script = scripts_.ByDigest(word);
  return script != nullptr ? script : refuse("NOSCRIPT No matching script. Please use EVAL.");
}

ScriptEngine::Traits LoopScripts::Inspect(const CommandSpec& spec, Args argv, uint32_t db) {
  if (CallsFunction(spec)) functions_.Update();
  const Routine* const routine = Find(spec, argv[1], nullptr);
  const uint8_t flags = FlagsOf(spec, routine, db, env_.loop->config());
  Traits traits{.flags = (flags & kScriptAllowStale) != 0 ? uint32_t{kFlagStale} : 0,
                .may_cross = MayCrossShards(flags),
                .is_function = CallsFunction(spec)};
  if (routine != nullptr) {
    traits.keeps_state = routine->keeps_state;
    traits.keeps_to_slots = !routine->keeps_state && KeepsToSlots(*routine, db, env_.loop->config());
    traits.keeps_to_keys = routine->reach == ScriptReach::kDeclaredKeys;
    // A restart would not undo the changes to a library's state.
    traits.starts_with_all = traits.may_cross && (routine->keeps_state || routine->needed_all_shards);
    traits.writes_undeclared = (flags & kScriptNoWrites) == 0 && !(traits.keeps_to_keys && routine->one_database);
  }
  if ((flags & kScriptNoWrites) != 0) return traits;
  if ((flags & kScriptUndeclared) != 0) {
    traits.flags |= kFlagMayReplicate;
  } else {
    traits.flags |= kFlagWrite | ((flags & kScriptAllowOom) != 0 ? 0 : uint32_t{kFlagDenyOom});
  }
  return traits;
}

const Routine* LoopScripts::Admit(const CommandSpec& spec, Args argv, size_t* keys, ReplyWriter* reply) {
  const Routine* const routine = Find(spec, argv[1], reply);
  if (routine == nullptr) return nullptr;
  const char* wrong = CountKeys(spec, argv, keys);
  if ((routine->flags & kScriptNoCluster) != 0 && Sharded(env_.loop->config())) {
    wrong = "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  } else if (wrong == nullptr && (spec.flags & kFlagReadonly) != 0 &&
             (routine->flags & (kScriptNoWrites | kScriptUndeclared)) == 0) {
    wrong = "ERR Can not execute a script with write flag using *_ro command.";
  }
  if (wrong == nullptr) return routine;
  reply->Error(wrong);
  return nullptr;
}

void LoopScripts::Run(Call& call) {
  if (CallsFunction(*call.spec)) {
    env_.executor->unit().uses_libraries = true;
    // A transaction sees its own changes. Otherwise the libraries stay those for which the locks were chosen.
    if (env_.locks->Holds(env_.locks->shards().at(storage::kLibraryShard))) functions_.Update();
  }
  size_t count = 0;
  const Routine* const routine = Admit(*call.spec, call.argv, &count, call.reply);
  if (routine == nullptr) return;
  const Routine* const code = routine->keeps_state ? StatefulFunctions().Find(routine->name) : routine;
  if (code == nullptr) return call.reply->Error("ERR The function's library could not be loaded: see the log");
  Vm& vm = routine->keeps_state ? stateful_.cache.vm() : CallsFunction(*call.spec) ? functions_.vm() : scripts_.vm();
  const Args keys = call.argv.subspan(kFirstKey, count);
  const size_t start = call.reply->buffer()->size();
  const UserPtr& user = static_cast<ClientSession*>(call.session)->st.account;
  ScriptRun run(&env_, call, user, keys, FlagsOf(*call.spec, routine, call.caller.db, *call.config),
                /*may_restart=*/!call.caller.queued && !routine->keeps_state);
  run_ = &run;
  vm.Run(*code, keys, call.argv.subspan(kFirstKey + count), &run, call.reply);
  run_ = nullptr;
  if (routine->keeps_state) stateful_.memory = vm.memory();
  routine->needed_all_shards = run.needed_all_shards();
  restart_ = run.restarts();
  if (!restart_) run.End(start);
}

const char* LoopScripts::overdue() const { return run_ == nullptr ? nullptr : run_->overdue(); }

int64_t LoopScripts::running_ms() const { return run_ == nullptr ? 0 : run_->Describe().duration_ms; }

ScriptFigures LoopScripts::Figures() {
  if (run_ == nullptr) TidyOwnCaches();
  const ScriptSources& sources = scripts_.sources();
  return {.script_machine_bytes = scripts_.memory(),
          .function_machine_bytes = functions_.memory() + (env_.loop->index() == 0 ? stateful_.memory.load() : 0),
          .scripts = sources.count(),
          .script_bytes = sources.bytes(),
          .evicted_scripts = sources.evicted(),
          .functions = functions_.function_count(),
          .libraries = functions_.libraries().size(),
          .library_bytes = functions_.source_bytes()};
}

std::optional<RunningScript> LoopScripts::running() const {
  if (run_ == nullptr) return std::nullopt;
  return run_->Describe();
}

void LoopScripts::Kill() {
  run_->Abort("ERR Script killed by user with SCRIPT KILL...");
  // The next command of whoever has killed it waits for its end instead of being refused.
  env_.locks->ClearBusy();
}

// ---- Debugging -----------------------------------------------------------------------------------------------------

void LoopScripts::Debug(ClientSession& s, const CommandSpec* spec, Args argv) {
  const uint64_t ticket = env_.deferred->Defer(s);
  if (s.st.script_debug == ScriptDebug::kRunning) return debugged_.at(s.st.id)->OnCommand(argv, ticket);
  Buffer error;
  ReplyWriter refusal(&error, s.st.resp);
  size_t keys = 0;
  if (!TakesSource(*spec)) {
    refusal.Error("ERR Please use EVAL instead of EVALSHA for debugging");
  } else if (storage::IsWhole(s.st.db)) {
    refusal.Error("ERR Scripts cannot be debugged in a whole database: use a standalone node");
  } else if (debugged_.size() == kMaxDebugged) {
    refusal.Error("ERR too many scripts are being debugged: end one of the sessions");
  } else if (const Routine* const script = Admit(*spec, argv, &keys, &refusal)) {
    storage::Thread thread;
    const absl::Status reserved = thread.Reserve("script-debug");
    if (reserved.ok()) {
      debugged_[s.st.id] = std::make_unique<DebugSession>(
          &env_, s, argv, keys, FlagsOf(*spec, script, s.st.db, env_.loop->config()), ticket, std::move(thread));
      s.st.script_debug = ScriptDebug::kRunning;
      return;
    }
    refusal.Error("ERR " + std::string(reserved.message()));
  }
  env_.deferred->Complete(s.st.id, ticket, [&](ReplyWriter& reply) { reply.Raw(error.view()); });
}

void LoopScripts::EndDebugging(uint64_t client) { debugged_.erase(client); }

}  // namespace skein::node
