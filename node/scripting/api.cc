// The table `redis`, which is also `server`.
// Source: the Redis documentation, "Redis Lua API reference"; errors as Redis 8.8 words them.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "glog/logging.h"
#include "node/scripting/replies.h"
#include "node/scripting/source.h"
#include "node/scripting/state.h"
#include "node/util/numbers.h"
#include "node/util/version.h"
#include "node/util/words.h"
#include "storage/base/user_data.h"

namespace skein::node::lua {
namespace {

enum LogLevel : int { kDebug, kVerbose, kNotice, kWarning };
constexpr int kReplicateAll = 3;
constexpr size_t kMaxFunctions = 10'000;  // of a library
constexpr size_t kMaxLogLine = 4096;
constexpr size_t kKeptReplyBytes = 64u << 10;

int Raise(lua_State* lua, std::string_view text) {
  PushError(lua, text);
  return lua_error(lua);
}

// ---- Commands ------------------------------------------------------------------------------------------------------

// The shortest text that reads back as the same number; Lua's own form has only 14 digits. -0 is the integer 0.
std::string_view Spell(double number, std::array<char, kDoubleRoom>& room) {
  return {room.data(), FormatDouble(number == 0 ? 0 : number, room.data())};
}

// The arguments become state.words. Returns what is wrong with them, or null.
const char* TakeWords(lua_State* lua, State& state) {
  const auto count = static_cast<size_t>(lua_gettop(lua));
  if (count == 0) return "ERR Please specify at least one argument for this redis lib call";
  if (state.numbers.size() < count) state.numbers.resize(count);
  state.words.clear();
  for (size_t i = 0; i < count; ++i) {
    const int index = static_cast<int>(i) + 1, type = lua_type(lua, index);
    if (type != LUA_TSTRING && type != LUA_TNUMBER)
      return "ERR Lua redis lib command arguments must be strings or integers";
    state.words.push_back(type == LUA_TSTRING ? ToText(lua, index) : Spell(lua_tonumber(lua, index), state.numbers[i]));
  }
  return nullptr;
}

// Pushes the reply. False: it is an error.
bool Execute(lua_State* lua) {
  State& state = State::Of(lua);
  if (const char* const wrong = TakeWords(lua, state)) {
    PushError(lua, wrong);
    return false;
  }
  state.reply.Clear();
  ReplyWriter writer(&state.reply, state.resp);
  if (state.host->aborted().empty()) state.host->Execute(state.words, &writer);
  if (!state.host->aborted().empty()) RaiseIfAborted(lua, state);
  std::string_view reply = state.reply.view();
  const bool failed = reply.front() == '-';
  PushReply(lua, &reply);
  if (state.reply.capacity() > kKeptReplyBytes) state.reply.Release();
  return !failed;
}

int Call(lua_State* lua) { return Execute(lua) ? 1 : lua_error(lua); }

int Pcall(lua_State* lua) {
  Execute(lua);
  return 1;
}

int AclCheck(lua_State* lua) {
  State& state = State::Of(lua);
  if (const char* const wrong = TakeWords(lua, state)) return Raise(lua, wrong);
  const AclAnswer answer = state.host->CheckAcl(state.words);
  if (answer == AclAnswer::kUnknownCommand) return Raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  if (answer == AclAnswer::kWrongArity) return Raise(lua, "ERR Wrong number of args for redis.acl_check_cmd()");
  lua_pushboolean(lua, answer == AclAnswer::kAllowed ? 1 : 0);
  return 1;
}

int SetResp(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR redis.setresp() requires one argument.");
  const int64_t resp = Truncate(lua_tonumber(lua, 1));
  if (resp != 2 && resp != 3) return Raise(lua, "ERR RESP version must be 2 or 3.");
  State::Of(lua).resp = static_cast<int>(resp);
  return 0;
}

// A script may say what need not be kept. All is kept nevertheless: files and replicas read one log, and later records
// build on what this one has done.
int SetRepl(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR redis.set_repl() requires one argument.");
  if ((Truncate(lua_tonumber(lua, 1)) & ~int64_t{kReplicateAll}) == 0) return 0;
  return Raise(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

// Whether effects are replicated, and not the script: always.
int ReplicateCommands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

// ---- Helpers -------------------------------------------------------------------------------------------------------

// If not, pushes the error.
bool HasOneString(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  PushError(lua, "ERR wrong number or type of arguments");
  return false;
}

int ErrorReply(lua_State* lua) {
  if (!HasOneString(lua)) return 1;
  std::string text = lua_tostring(lua, 1);
  if (text.starts_with('-')) text.erase(0, 1);
  if (text.find(' ') == std::string::npos) text.insert(0, "ERR ");
  text.erase(text.find_last_not_of("\r\n") + 1);
  const size_t message = text.find(' ') + 1;
  text.erase(message, text.find_first_not_of("\r\n", message) - message);
  PushError(lua, text);
  return 1;
}

int StatusReply(lua_State* lua) {
  if (!HasOneString(lua)) return 1;
  lua_createtable(lua, 0, 1);
  SetText(lua, "ok", ToText(lua, 1));
  return 1;
}

int Sha1(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR wrong number of arguments");
  Push(lua, Sha1Hex(ToText(lua, 1)));
  return 1;
}

int Log(lua_State* lua) {
  if (lua_gettop(lua) < 2) return Raise(lua, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) return Raise(lua, "ERR First argument must be a number (log level).");
  const int64_t level = Truncate(lua_tonumber(lua, 1));
  if (level < kDebug || level > kWarning) return Raise(lua, "ERR Invalid log level.");
  if (level < kNotice && !VLOG_IS_ON(kNotice - level)) return 0;
  std::string line;
  for (int i = 2; i <= lua_gettop(lua) && line.size() < kMaxLogLine; ++i) {
    if (lua_isstring(lua, i) != 0) line.append(i > 2 ? " " : "").append(ToText(lua, i).substr(0, kMaxLogLine));
  }
  LOG_AT_LEVEL(level == kWarning ? google::GLOG_WARNING : google::GLOG_INFO)
      << "script: " << storage::UserDataOrRedacted(absl::Utf8SafeCEscape(line));
  return 0;
}

int Breakpoint(lua_State* lua) {
  Tracer* const tracer = State::Of(lua).tracer;
  if (tracer != nullptr) tracer->OnBreakpoint();
  lua_pushboolean(lua, tracer != nullptr ? 1 : 0);
  return 1;
}

int Debug(lua_State* lua) {
  if (Tracer* const tracer = State::Of(lua).tracer) tracer->OnDebug(lua);
  return 0;
}

// ---- register_function ---------------------------------------------------------------------------------------------

void Require(lua_State* lua, bool holds, std::string_view error) {
  if (!holds) Raise(lua, error);
}

// Of the list on top.
uint8_t ReadFlags(lua_State* lua) {
  Require(lua, lua_istable(lua, -1),
          "ERR flags argument to redis.register_function must be a table representing function flags");
  uint8_t flags = 0;
  for (int i = 1; lua_rawgeti(lua, -1, i), !lua_isnil(lua, -1); ++i) {
    const uint8_t flag = ScriptFlagOf(LowerAscii(ToText(lua, -1)));
    Require(lua, flag != 0, "ERR unknown flag given");
    flags |= flag;
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  return flags;
}

// Puts name and callback in the place of the table, as if they had been the arguments.
void ReadNamedArguments(lua_State* lua, Routine* function) {
  constexpr int kName = 2, kCallback = 3;
  Require(lua, lua_istable(lua, 1),
          "ERR calling redis.register_function with a single argument is only applicable to Lua table (representing "
          "named arguments).");
  lua_settop(lua, kCallback);
  for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_settop(lua, kCallback + 1)) {
    Require(lua, lua_isstring(lua, -2), "ERR named argument key given to redis.register_function is not a string");
    const std::string_view key = ToText(lua, -2);
    if (IsWord(key, "function_name")) {
      Require(lua, lua_isstring(lua, -1),
              "ERR function_name argument given to redis.register_function must be a string");
      lua_replace(lua, kName);
    } else if (IsWord(key, "callback")) {
      Require(lua, lua_isfunction(lua, -1),
              "ERR callback argument given to redis.register_function must be a function");
      lua_replace(lua, kCallback);
    } else if (IsWord(key, "description")) {
      Require(lua, lua_isstring(lua, -1), "ERR description argument given to redis.register_function must be a string");
      function->description = ToText(lua, -1);
    } else {
      Require(lua, IsWord(key, "flags"), "ERR unknown argument given to redis.register_function");
      function->flags = ReadFlags(lua);
    }
  }
  Require(lua, !lua_isnil(lua, kName), "ERR redis.register_function must get a function name argument");
  Require(lua, !lua_isnil(lua, kCallback), "ERR redis.register_function must get a callback argument");
  lua_remove(lua, 1);
}

int RegisterFunction(lua_State* lua) {
  State& state = State::Of(lua);
  Require(lua, state.registered != nullptr && lua == state.main,
          "ERR redis.register_function can only be called on FUNCTION LOAD command");
  Routine function;
  if (lua_gettop(lua) == 1) ReadNamedArguments(lua, &function);
  Require(lua, lua_gettop(lua) == 2, "ERR wrong number of arguments to redis.register_function");
  Require(lua, lua_isstring(lua, 1), "ERR first argument to redis.register_function must be a string");
  Require(lua, lua_isfunction(lua, 2), "ERR second argument to redis.register_function must be a function");
  function.name = ToText(lua, 1);
  Require(lua, IsValidName(function.name), kBadName);
  const auto same = [&](const Routine& other) { return IsWord(other.name, function.name); };
  Require(lua, std::ranges::none_of(*state.registered, same), "ERR Function already exists in the library");
  Require(lua, state.registered->size() < kMaxFunctions, "ERR a library has at most 10000 functions");
  function.code = Code(&state);
  state.registered->push_back(std::move(function));
  return 0;
}

void PushCommonApi(lua_State* lua) {
  lua_newtable(lua);
  SetFunction(lua, "log", Log);
  SetNumber(lua, "LOG_DEBUG", kDebug);
  SetNumber(lua, "LOG_VERBOSE", kVerbose);
  SetNumber(lua, "LOG_NOTICE", kNotice);
  SetNumber(lua, "LOG_WARNING", kWarning);
  SetText(lua, "REDIS_VERSION", kRedisVersion);
  SetNumber(lua, "REDIS_VERSION_NUM", kRedisVersionNumber);
  SetText(lua, "SERVER_NAME", "skein");
}

}  // namespace

void PushRunningApi(lua_State* lua, Vm::Kind kind) {
  PushCommonApi(lua);
  SetFunction(lua, "call", Call);
  SetFunction(lua, "pcall", Pcall);
  SetFunction(lua, "acl_check_cmd", AclCheck);
  SetFunction(lua, "setresp", SetResp);
  SetFunction(lua, "error_reply", ErrorReply);
  SetFunction(lua, "status_reply", StatusReply);
  SetFunction(lua, "sha1hex", Sha1);
  SetFunction(lua, "set_repl", SetRepl);
  SetNumber(lua, "REPL_NONE", 0);
  SetNumber(lua, "REPL_AOF", 1);
  SetNumber(lua, "REPL_SLAVE", 2);
  SetNumber(lua, "REPL_REPLICA", 2);
  SetNumber(lua, "REPL_ALL", kReplicateAll);
  if (kind == Vm::Kind::kFunctions) return;
  SetFunction(lua, "replicate_commands", ReplicateCommands);
  SetFunction(lua, "breakpoint", Breakpoint);
  SetFunction(lua, "debug", Debug);
}

void PushLoadingApi(lua_State* lua) {
  PushCommonApi(lua);
  SetFunction(lua, "register_function", RegisterFunction);
}

}  // namespace skein::node::lua
