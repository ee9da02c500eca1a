// EVAL, FCALL and their relatives, and SCRIPT. How they run: node/scripting/README.md.
// Source: the Redis 7.2 documentation of each command; replies compared with redis-server 7.0.15.
#include "node/commands/scripting/scripting.h"

#include <algorithm>
#include <string>
#include <vector>

#include "node/api/loop.h"
#include "node/commands/families.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/scripting/script_cache.h"
#include "node/scripting/scripts.h"

namespace skein::node {
namespace {

void Run(Call& call) { call.loop->scripts().Run(call); }

void Load(Call& call) {
  const absl::StatusOr<const Routine*> script = call.loop->scripts().scripts().BySource(call.argv[2], /*stays=*/true);
  script.ok() ? call.reply->Bulk((*script)->name) : call.reply->Error(std::string(script.status().message()));
}

void Exists(Call& call) {
  const ScriptSources& sources = call.loop->scripts().scripts().sources();
  call.reply->Array(call.argv.size() - 2);
  for (const std::string_view digest : call.argv.subspan(2)) {
    call.reply->Integer(sources.Find(LowerAscii(digest)) != nullptr ? 1 : 0);
  }
}

void Show(Call& call) {
  const std::shared_ptr<Script> script = call.loop->scripts().scripts().sources().Find(LowerAscii(call.argv[2]));
  script != nullptr ? call.reply->Bulk(script->source) : call.reply->Error("NOSCRIPT No matching script.");
}

void Flush(Call& call) {
  if (!HasFlushMode(call.argv)) return call.reply->Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  call.loop->scripts().scripts().sources().Flush();
  call.reply->Ok();
}

void Kill(Call& call) { KillRunning(call, /*functions=*/false); }

void Debug(Call& call) {
  constexpr std::pair<const char*, ScriptDebug> kModes[] = {
      {"no", ScriptDebug::kNo}, {"yes", ScriptDebug::kOnCopies}, {"sync", ScriptDebug::kOnData}};
  for (const auto& [word, mode] : kModes) {
    if (!IsWord(call.argv[2], word)) continue;
    call.session->state().script_debug = mode;
    return call.reply->Ok();
  }
  call.reply->Error("ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

void Help(Call& call) {
  static constexpr std::string_view kLines[] = {
      "DEBUG (YES|SYNC|NO)",
      "    Debug the next EVAL on copies of its keys (YES) or on the real data (SYNC).",
      "EXISTS <sha1> [<sha1> ...]",
      "    Test which SHA-1 digests EVALSHA would find.",
      "FLUSH [ASYNC|SYNC]",
      "    Discard every cached script.",
      "KILL",
      "    Interrupt long-running scripts that have not written yet.",
      "LOAD <script>",
      "    Compile and cache Lua source, and reply with its SHA-1.",
      "SHOW <sha1>",
      "    Look up cached Lua source by its SHA-1.",
  };
  ReplyHelp(call, "SCRIPT", kLines);
}

constexpr KeySpec Declared(uint32_t flags, const char* notes = nullptr) {
  return {.flags = flags | KeySpec::kAccess, .index = 2, .by_keynum = true, .first_key = 1, .notes = notes};
}
constexpr uint32_t kChanged = KeySpec::kRw | KeySpec::kUpdate;
constexpr KeySpec kKeys[] = {Declared(kChanged)}, kReadKeys[] = {Declared(KeySpec::kRo)};
constexpr KeySpec kNotedKeys[] = {Declared(kChanged, "A script may read and write every key that it declares")};
constexpr KeySpec kNotedReadKeys[] = {Declared(KeySpec::kRo, "A read-only script may read every key that it declares")};

constexpr uint32_t kRuns = kFlagNoscript | kFlagStale | kFlagSkipMonitor | kFlagNoMandatoryKeys | kFlagMovableKeys;
constexpr uint32_t kOfCache = kFlagNoscript | kFlagScriptCache;

constexpr auto kScriptSubcommands =
    SubcommandsOf("script", {
                                OnSession("debug", 3, kFlagNoscript, kAclScripting, Debug),
                                OnSession("exists", -3, kOfCache, kAclScripting, Exists),
                                OnSession("flush", -2, kOfCache, kAclScripting, Flush),
                                OnSession("help", 2, kFlagLoading | kFlagStale, kAclScripting, Help),
                                OnSession("kill", 2, kFlagNoscript | kFlagAllowBusy, kAclScripting, Kill),
                                OnSession("load", 3, kOfCache | kFlagStale, kAclScripting, Load),
                                OnSession("show", 3, kOfCache, kAclScripting, Show),
                            });

}  // namespace

bool HasFlushMode(Args argv) {
  return argv.size() == 2 || (argv.size() == 3 && (IsWord(argv[2], "sync") || IsWord(argv[2], "async")));
}

void KillRunning(Call& call, bool functions) {
  static constexpr char kKilled[] = "OK";
  call.loop->GatherLoops(
      call,
      [functions](Loop& loop) -> std::string {
        const std::optional<RunningScript> script = loop.scripts().running();
        if (!script.has_value()) return {};
        if (script->has_written) {
          return "UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait "
                 "the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.";
        }
        if (script->is_function != functions) return script->is_function ? kBusyWithFunction : kBusyWithScript;
        loop.scripts().Kill();
        return kKilled;
      },
      [](ReplyWriter& reply, const std::vector<std::string>& parts) {
        if (std::ranges::find(parts, kKilled) != parts.end()) return reply.Ok();
        const auto refusal = std::ranges::find_if_not(parts, &std::string::empty);
        reply.Error(refusal != parts.end() ? *refusal : "NOTBUSY No scripts in execution right now.");
      });
}

std::span<const CommandSpec> ScriptingCommands() {
  static const CommandSpec kRows[] = {
      OnKeys("eval", -3, kRuns, kAclScripting, Run, kNotedKeys),
      OnKeys("eval_ro", -3, kRuns | kFlagReadonly, kAclScripting, Run, kNotedReadKeys),
      OnKeys("evalsha", -3, kRuns, kAclScripting, Run, kKeys),
      OnKeys("evalsha_ro", -3, kRuns | kFlagReadonly, kAclScripting, Run, kReadKeys),
      OnKeys("fcall", -3, kRuns, kAclScripting, Run, kNotedKeys),
      OnKeys("fcall_ro", -3, kRuns | kFlagReadonly, kAclScripting, Run, kNotedReadKeys),
      Container("function", FunctionSubcommands()),
      Container("script", kScriptSubcommands),
  };
  return kRows;
}

}  // namespace skein::node
