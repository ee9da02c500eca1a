#include "node/scripting/loop_scripts.h"

#include <algorithm>

#include "node/scripting/debug_session.h"
#include "node/scripting/script_run.h"
#include "node/scripting/source.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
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

LoopScripts::LoopScripts(LoopImpl* loop)
    : loop_(loop), scripts_(&loop->node().script_sources()), functions_(&loop->node().library_sources()) {}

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
    return function != nullptr ? function : refuse(loop_->guard().loading ? kLoading : "ERR Function not found");
  }
  if (TakesSource(spec)) {
    const absl::StatusOr<const Routine*> script = scripts_.BySource(word, /*stays=*/false);
    return script.ok() ? *script : refuse(TextOf(script.status()));
  }
  const Routine* const script = scripts_.ByDigest(word);
  return script != nullptr ? script : refuse("NOSCRIPT No matching script. Please use EVAL.");
}

uint32_t LoopScripts::CommandFlags(const CommandSpec& spec, Args argv) {
  const uint8_t flags = FlagsOf(spec, Find(spec, argv[1], nullptr));
  const uint32_t stale = (flags & kScriptAllowStale) != 0 ? uint32_t{kFlagStale} : 0;
  if ((flags & kScriptNoWrites) != 0) return stale;
  if ((flags & kScriptUndeclared) != 0) return stale | kFlagMayReplicate;
  return stale | kFlagWrite | ((flags & kScriptAllowOom) != 0 ? 0 : uint32_t{kFlagDenyOom});
}

const Routine* LoopScripts::Admit(const CommandSpec& spec, Args argv, size_t* keys, ReplyWriter* reply) {
  const Routine* const routine = Find(spec, argv[1], reply);
  if (routine == nullptr) return nullptr;
  const char* wrong = CountKeys(spec, argv, keys);
  if ((routine->flags & kScriptNoCluster) != 0 && loop_->config().cluster_enabled) {
    wrong = "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  } else if (wrong == nullptr && (spec.flags & kFlagReadonly) != 0 &&
             (routine->flags & (kScriptNoWrites | kScriptUndeclared)) == 0) {
    wrong = "ERR Can not execute a script with write flag using *_ro command.";
  }
  if (wrong == nullptr) return routine;
  reply->Error(wrong);
  return nullptr;
}

std::optional<uint16_t> LoopScripts::RunOrFindSlot(Call& call) {
  size_t count = 0;
  const Routine* const routine = Admit(*call.spec, call.argv, &count, call.reply);
  if (routine == nullptr) return std::nullopt;
  const Args keys = call.argv.subspan(kFirstKey, count);
  const size_t start = call.reply->buffer()->size();
  ScriptRun run(loop_, call, keys, FlagsOf(*call.spec, routine));
  Vm& vm = CallsFunction(*call.spec) ? functions_.vm() : scripts_.vm();
  vm.Run(*routine, keys, call.argv.subspan(kFirstKey + count), &run, call.reply);
  return run.End(start);
}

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

void LoopScripts::Kill() { run_->Abort("ERR Script killed by user with SCRIPT KILL..."); }

// ---- Debugging -----------------------------------------------------------------------------------------------------

void LoopScripts::Debug(ClientSession& s, const CommandSpec* spec, Args argv) {
  const uint64_t ticket = loop_->DeferReply(s);
  if (s.st.script_debug == ScriptDebug::kRunning) return debugged_.at(s.st.id)->Hear(argv, ticket);
  Buffer error;
  ReplyWriter refusal(&error, s.st.resp);
  size_t keys = 0;
  if (!TakesSource(*spec)) {
    refusal.Error("ERR Please use EVAL instead of EVALSHA for debugging");
  } else if (debugged_.size() == kMaxDebugged) {
    refusal.Error("ERR too many scripts are being debugged: end one of the sessions");
  } else if (const Routine* const script = Admit(*spec, argv, &keys, &refusal)) {
    debugged_[s.st.id] = std::make_unique<DebugSession>(loop_, s, argv, keys, FlagsOf(*spec, script), ticket);
    s.st.script_debug = ScriptDebug::kRunning;
    return;
  }
  loop_->CompleteDeferred(s.st.id, ticket, [&](ClientSession&, ReplyWriter& reply) { reply.Raw(error.view()); });
}

void LoopScripts::EndDebugging(uint64_t client) { debugged_.erase(client); }

// ---- From a session ------------------------------------------------------------------------------------------------

LoopImpl::Outcome LoopImpl::ExecuteScript(ClientSession& s, Prepared& p, Args argv) {
  const CommandSpec& spec = *p.info->stats.spec;
  p.judged_as = &JudgedAs(scripts_->CommandFlags(spec, argv));
  const bool debugged = s.st.script_debug != ScriptDebug::kNo && !CallsFunction(spec);
  const bool placed = p.keyed || hosts_.size() == 1;
  if ((debugged || !placed) && MustPark(s, *p.judged_as)) return Outcome::kAgain;
  if (debugged) {
    scripts_->Debug(s, &spec, argv);
    return Outcome::kStop;
  }
  if (!placed && !PlaceScript(s, p, argv)) return Outcome::kDone;
  return p.kind == Prepared::Kind::kHere ? ExecuteHere(s, p, argv) : HandOver(s, p, argv);
}

bool LoopImpl::PlaceScript(ClientSession& s, Prepared& p, Args argv) {
  const size_t start = s.out.size();
  ReplyBudget budget = limits_.Budget(CallerOf(s), s.output_bytes());
  ReplyWriter reply(&s.out, s.st.resp, &budget);
  Call call = CallOf(*p.info->stats.spec, argv, &reply, CallerOf(s));
  const bool runs = !guard_.any() || PassesGuard(*p.judged_as, nullptr, &reply);
  if (runs) node_->monitors().Show(*call.spec, call.caller, argv);
  executing_ = &s;
  const std::optional<uint16_t> slot = runs ? scripts_->RunOrFindSlot(call) : std::nullopt;
  executing_ = nullptr;
  if (slot.has_value()) {
    p.shard = *slot % hosts_.size();
    p.kind = hosts_[p.shard] != nullptr ? Prepared::Kind::kHere : Prepared::Kind::kElsewhere;
    return true;
  }
  p.kind = Prepared::Kind::kHere;
  s.st.asking = false;
  s.last_spec = call.spec;
  ++s.st.total_commands;
  limits_.Settle(s, budget, reply);
  Finish(s, p.info, runs, &s.out, start, s.st.reply_mode);
  TakePushes(s);
  return false;
}

}  // namespace skein::node
