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

uint8_t FlagsOf(const CommandSpec& spec, const Routine* routine) {
  return (routine != nullptr ? routine->flags : kFlagsWithoutShebang) |
         ((spec.flags & kFlagReadonly) != 0 ? kScriptNoWrites : 0);
}

// Whether a routine, whose keys are in `db`, cannot leave their slots.
bool KeepsToSlots(const Routine& routine, uint32_t db, const Config& config) {
  if (!Sharded(config)) return routine.reach == ScriptReach::kDeclaredKeys;
  // Here the keys of one command are in one slot, as are all keys of a whole database or of a script without the flag.
  const bool cross_slot = (routine.flags & kScriptCrossSlot) != 0 && !storage::IsWhole(db);
  return routine.reach <= (cross_slot ? ScriptReach::kDeclaredFirstKeys : ScriptReach::kAnyKeys);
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

LoopScripts::LoopScripts(const ScriptEnvironment& env, ScriptSources* scripts, LibrarySources* libraries)
    : env_(env),
      scripts_(scripts, [this](Args command) { return env_.meter->commands().Lookup(command); }),
      functions_(libraries, [this](Args command) { return env_.meter->commands().Lookup(command); }) {}

LoopScripts::~LoopScripts() = default;

void LoopScripts::Configure(const Config& config) {
  // The default limit is more than a small container has.
  static const size_t safe_limit = std::max(ClientMemory::kMinAutomaticLimit, AvailableMemory() / 3);
  const size_t limit = std::min<size_t>(config.script_memory_limit, safe_limit);
  scripts_.set_memory_limit(limit);
  functions_.set_memory_limit(limit);
}

void LoopScripts::Tick() {
  scripts_.Tidy();
  functions_.Tidy();
}

const Routine* LoopScripts::Find(const CommandSpec& spec, std::string_view word, ReplyWriter* reply) {
  const auto refuse = [reply](std::string_view why) -> const Routine* {
    if (reply != nullptr) reply->Error(why);
    return nullptr;
  };
  if (CallsFunction(spec)) {
    functions_.Update();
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
  const Routine* const routine = Find(spec, argv[1], nullptr);
  const uint8_t flags = FlagsOf(spec, routine);
  Traits traits{(flags & kScriptAllowStale) != 0 ? uint32_t{kFlagStale} : 0,
                MayCrossShards(flags) && env_.locks->shards().count() > 1 && env_.loop->loops().count() > 1};
  traits.keeps_to_slots = routine != nullptr && KeepsToSlots(*routine, db, env_.loop->config());
  traits.keeps_to_keys = routine != nullptr && routine->reach == ScriptReach::kDeclaredKeys;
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
  if (CallsFunction(*call.spec)) env_.executor->unit().uses_libraries = true;
  size_t count = 0;
  const Routine* const routine = Admit(*call.spec, call.argv, &count, call.reply);
  if (routine == nullptr) return;
  // A function may have been replaced since it was inspected.
  if (env_.locks->shared().active() &&
      (!KeepsToSlots(*routine, call.caller.db, *call.config) ||
       (!env_.executor->unit().may_write && (FlagsOf(*call.spec, routine) & kScriptNoWrites) == 0))) {
    retry_ = ScriptRetry::kAllShards;
    return;
  }
  const Args keys = call.argv.subspan(kFirstKey, count);
  const size_t start = call.reply->buffer()->size();
  const UserPtr& user = static_cast<ClientSession*>(call.session)->st.account;
  ScriptRun run(&env_, call, user, keys, FlagsOf(*call.spec, routine), /*may_restart=*/!call.caller.queued);
  run_ = &run;
  Vm& vm = CallsFunction(*call.spec) ? functions_.vm() : scripts_.vm();
  vm.Run(*routine, keys, call.argv.subspan(kFirstKey + count), &run, call.reply);
  run_ = nullptr;
  retry_ = run.End(start);
}

const char* LoopScripts::overdue() const { return run_ == nullptr ? nullptr : run_->overdue(); }

int64_t LoopScripts::running_ms() const { return run_ == nullptr ? 0 : run_->Describe().duration_ms; }

ScriptFigures LoopScripts::Figures() {
  if (run_ == nullptr) Tick();
  const ScriptSources& sources = scripts_.sources();
  return {.script_machine_bytes = scripts_.memory(),
          .function_machine_bytes = functions_.memory(),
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
      debugged_[s.st.id] =
          std::make_unique<DebugSession>(&env_, s, argv, keys, FlagsOf(*spec, script), ticket, std::move(thread));
      s.st.script_debug = ScriptDebug::kRunning;
      return;
    }
    refusal.Error("ERR " + std::string(reserved.message()));
  }
  env_.deferred->Complete(s.st.id, ticket, [&](ReplyWriter& reply) { reply.Raw(error.view()); });
}

void LoopScripts::EndDebugging(uint64_t client) { debugged_.erase(client); }

}  // namespace skein::node
