// FUNCTION. Libraries are data of one shard. Their commands are node-wide all the same: so they keep their place in a
// pipeline with the calls on other shards.
// Source: the Redis 7.2 documentation of each command; replies compared with redis-server 7.0.15.
#include <algorithm>
#include <bit>
#include <string>
#include <vector>

#include "node/acl/visibility.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/help.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/scripting/scripting.h"
#include "node/commands/server/shared_change.h"
#include "node/scripting/function_cache.h"
#include "node/scripting/scripts.h"
#include "node/scripting/source.h"
#include "node/stats/secrets.h"
#include "node/util/glob.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"

namespace skein::node {
namespace {

using Policy = FunctionCache::Policy;

void TooManyWords(Call& call) {
  call.reply->Error("ERR unknown subcommand or wrong number of arguments for '" + std::string(call.argv[1]) +
                    "'. Try FUNCTION HELP.");
}

// A command that changes libraries has no shard if it goes to the catalog (see ChangeLibraries).
bool IsShared(const Call& call) { return call.shard == nullptr; }

// All or none. Replies `answer`, or OK if that is empty.
void Install(Call& call, Args sources, Policy policy, std::string answer = "") {
  const auto write = [answer = std::move(answer)](ReplyWriter& reply) {
    answer.empty() ? reply.Ok() : reply.Bulk(answer);
  };
  if (IsShared(call)) {
    LibraryEditor& editor = call.node->catalog()->library_editor();
    return ChangeSharedState(
        call, editor.Install({sources.begin(), sources.end()}, policy, call.config->script_memory_limit), write);
  }
  absl::Status status;
  if (call.loop != nullptr) {
    status = call.loop->scripts().functions().Check(sources, policy);
  } else {
    // Out of a file that is imported, whose server has run them.
    for (const std::string_view source : sources) status.Update(NameOfLibrary(source).status());
  }
  if (!status.ok()) return call.reply->Error(std::string(status.message()));
  policy == Policy::kFlush ? call.shard->library_store().Reset(sources) : call.shard->library_store().Set(sources);
  write(*call.reply);
}

void Load(Call& call) {
  const Args options = call.argv.subspan(2, call.argv.size() - 3);
  for (const std::string_view option : options) {
    if (!IsWord(option, "replace")) return call.reply->Error("ERR Unknown option given: " + std::string(option));
  }
  Install(call, call.argv.last(1), options.empty() ? Policy::kAppend : Policy::kReplace,
          storage::LibraryName(call.argv.back()));
}

void Delete(Call& call) {
  if (IsShared(call)) return ChangeSharedState(call, LibraryEditor::Delete(call.argv[2]));
  call.shard->library_store().Delete(call.argv[2]) ? call.reply->Ok() : call.reply->Error("ERR Library not found");
}

void Flush(Call& call) {
  if (call.argv.size() > 3) return TooManyWords(call);
  if (!HasFlushMode(call.argv)) return call.reply->Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  Install(call, {}, Policy::kFlush);
}

void Dump(Call& call) { call.reply->Bulk(storage::EncodeLibrariesPayload(call.shard->libraries())); }

void Restore(Call& call) {
  if (call.argv.size() > 4) return TooManyWords(call);
  const std::string_view word = call.argv.size() == 4 ? call.argv[3] : "append";
  const Policy policy = IsWord(word, "flush")     ? Policy::kFlush
                        : IsWord(word, "replace") ? Policy::kReplace
                                                  : Policy::kAppend;
  if (policy == Policy::kAppend && !IsWord(word, "append")) {
    return call.reply->Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  }
  const absl::StatusOr<std::vector<std::string>> sources = storage::DecodeLibrariesPayload(call.argv[2]);
  if (!sources.ok()) return call.reply->Error("ERR " + std::string(sources.status().message()));
  for (const std::string& source : *sources) {
    const std::string name = storage::LibraryName(source);
    if (policy == Policy::kAppend && !IsShared(call) && call.shard->libraries().contains(name)) {
      return call.reply->Error("ERR Library " + name + " already exists");  // LOAD has it in quotes
    }
  }
  Install(call, std::vector<std::string_view>(sources->begin(), sources->end()), policy);
}

void WriteLibrary(std::string_view name, const FunctionCache::Library& library, bool with_code, ReplyWriter& reply) {
  reply.Map(with_code ? 4 : 3);
  reply.Bulk("library_name");
  reply.Bulk(name);
  reply.Bulk("engine");
  reply.Bulk("LUA");
  reply.Bulk("functions");
  reply.Array(library.functions.size());
  for (const Routine& function : library.functions) {
    reply.Map(3);
    reply.Bulk("name");
    reply.Bulk(function.name);
    reply.Bulk("description");
    function.description.has_value() ? reply.Bulk(*function.description) : reply.Null();
    reply.Bulk("flags");
    reply.Set(std::popcount(static_cast<uint8_t>(function.flags & ~kScriptNamesAllKeys)));
    for (const auto& [word, flag] : kScriptFlagWords) {
      if ((function.flags & flag) != 0) reply.Status(word);
    }
  }
  if (!with_code) return;
  reply.Bulk("library_code");
  reply.Bulk(*library.source);
}

void List(Call& call) {
  bool with_code = false;
  std::optional<std::string> pattern;
  for (size_t i = 2; i < call.argv.size(); ++i) {
    if (!with_code && IsWord(call.argv[i], "withcode")) {
      with_code = true;
    } else if (!pattern.has_value() && IsWord(call.argv[i], "libraryname")) {
      if (++i == call.argv.size()) return call.reply->Error("ERR library name argument was not given");
      pattern = LowerAscii(call.argv[i]);
    } else {
      return call.reply->Error("ERR Unknown argument " + std::string(call.argv[i]));
    }
  }
  FunctionCache& functions = call.loop->scripts().functions();
  functions.Update();
  const auto wanted = [&](const auto& entry) {
    return !pattern.has_value() || GlobMatch(*pattern, LowerAscii(entry.first));
  };
  call.reply->Array(std::ranges::count_if(functions.libraries(), wanted));
  for (const auto& entry : functions.libraries()) {
    if (wanted(entry)) WriteLibrary(entry.first, entry.second, with_code, *call.reply);
  }
}

// As a part of the reply of STATS; empty: none runs.
bool ShowsArguments(const User& reader, Loop& loop, const RunningScript& running) {
  Session* const session = loop.FindSession(running.caller.client_id);
  const std::string footprint = CommandFootprint::Encode(*running.spec, running.command, running.caller.db,
                                                         session != nullptr ? session->state().account.get() : nullptr);
  return Visibility(reader).OfCommand(CommandFootprint(footprint)) != Disclosure::kNothing;
}

std::string RunningFunction(Loop& loop, int resp, const User& reader) {
  const std::optional<RunningScript> running = loop.scripts().running();
  if (!running.has_value() || !running->is_function) return {};
  Buffer out;
  ReplyWriter reply(&out, resp);
  reply.Map(3);
  reply.Bulk("name");
  reply.Bulk(running->command[1]);
  reply.Bulk("command");
  const std::string_view redacted[] = {running->spec->name, running->command[1], kRedacted};
  const Args words = ShowsArguments(reader, loop, *running) ? running->command : Args(redacted);
  reply.Array(words.size());
  for (const std::string_view word : words) reply.Bulk(word);
  reply.Bulk("duration_ms");
  reply.Integer(running->duration_ms);
  return std::string(out.view());
}

void Stats(Call& call) {
  call.loop->GatherLoops(
      call,
      [resp = call.caller.resp, user = call.session->state().account](Loop& loop) {
        return RunningFunction(loop, resp, *user);
      },
      [figures = call.loop->scripts().Figures()](ReplyWriter& reply, const std::vector<std::string>& parts) {
        reply.Map(2);
        reply.Bulk("running_script");
        const auto running = std::ranges::find_if_not(parts, &std::string::empty);
        running != parts.end() ? reply.Raw(*running) : reply.Null();
        reply.Bulk("engines");
        reply.Map(1);
        reply.Bulk("LUA");
        reply.Map(2);
        reply.Bulk("libraries_count");
        reply.Integer(static_cast<int64_t>(figures.libraries));
        reply.Bulk("functions_count");
        reply.Integer(static_cast<int64_t>(figures.functions));
      });
}

void Kill(Call& call) { KillRunning(call, /*functions=*/true); }

void Help(Call& call) {
  static constexpr std::string_view kLines[] = {
      "LOAD [REPLACE] <source>",
      "    Add a library, whose source begins with a line like '#!lua name=mylib'.",
      "DELETE <library>",
      "    Unload one library by name.",
      "LIST [LIBRARYNAME <pattern>] [WITHCODE]",
      "    Describe the loaded libraries and what they register.",
      "STATS",
      "    Show any long-running function, and count libraries and functions.",
      "KILL",
      "    Interrupt long-running functions that have not written yet.",
      "FLUSH [ASYNC|SYNC]",
      "    Unload every library.",
      "DUMP",
      "    Encode every library as one payload for FUNCTION RESTORE.",
      "RESTORE <payload> [APPEND|REPLACE|FLUSH]",
      "    Load the output of DUMP. APPEND (the default) fails if a library exists, REPLACE overwrites it, and",
      "    FLUSH unloads every library first.",
  };
  ReplyHelp(call, "FUNCTION", kLines);
}

template <void (*kRun)(Call&)>
constexpr CommandSpec OnLibraries(const char* name, int arity, uint32_t flags) {
  const auto run = [](Call& call) {
    if (call.shard->index() == storage::kLibraryShard) kRun(call);
  };
  const auto merge = [](Call& call, Args partials) { call.reply->Raw(partials[storage::kLibraryShard]); };
  return OnAllShards(name, arity, flags | kFlagNoscript, kAclScripting, run, merge);
}

// With shared state, `kRun` is left to `merge`, which can defer the reply.
template <void (*kRun)(Call&)>
constexpr CommandSpec ChangeLibraries(const char* name, int arity, uint32_t flags) {
  const auto run = [](Call& call) {
    if (call.shard->index() == storage::kLibraryShard && !SharesState(call)) kRun(call);
  };
  const auto merge = [](Call& call, Args partials) {
    if (!partials[storage::kLibraryShard].empty()) return call.reply->Raw(partials[storage::kLibraryShard]);
    if (call.caller.queued)
      return call.reply->Error("ERR With cluster-shared-state, a transaction cannot change functions");
    call.shard = nullptr;
    kRun(call);
  };
  return OnAllShards(name, arity, flags | kFlagWrite | kFlagNoscript, kAclScripting, run, merge);
}

constexpr auto kSubcommands =
    SubcommandsOf("function", {
                                  ChangeLibraries<Delete>("delete", 3, 0),
                                  OnLibraries<Dump>("dump", 2, 0),
                                  ChangeLibraries<Flush>("flush", -2, 0),
                                  OnSession("help", 2, kFlagLoading | kFlagStale, kAclScripting, Help),
                                  OnSession("kill", 2, kFlagNoscript | kFlagAllowBusy, kAclScripting, Kill),
                                  OnLibraries<List>("list", -2, 0),
                                  ChangeLibraries<Load>("load", -3, kFlagDenyOom),
                                  ChangeLibraries<Restore>("restore", -3, kFlagDenyOom),
                                  OnSession("stats", 2, kFlagNoscript | kFlagAllowBusy, kAclScripting, Stats),
                              });

}  // namespace

std::span<const CommandSpec> FunctionSubcommands() { return kSubcommands; }

}  // namespace skein::node
