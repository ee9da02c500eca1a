#include "node/scripting/vm.h"

#include <utility>

#include "glog/logging.h"
#include "node/scripting/codecs.h"
#include "node/scripting/library_state.h"
#include "node/scripting/read_only.h"
#include "node/scripting/replies.h"
#include "node/scripting/sandbox.h"
#include "node/scripting/state.h"
#include "node/scripting/string_table.h"
#include "storage/base/user_data.h"

namespace skein::node {

namespace lua {
namespace {

// What lies at the bottom of a machine's stack for good.
enum Fixed : int { kGlobals = 1, kLoadingGlobals, kErrorHandler, kKeysName, kArgvName, kFixedTop = kArgvName };

constexpr int kHookInstructions = 4000;
// Each collection walks the sandbox. Below this it pays to let garbage grow to several times that.
constexpr size_t kSmallHeap = size_t{1} << 20;

void PaceCollector(const State& state) {
  lua_gc(state.main, LUA_GCSETPAUSE, state.heap.used() < kSmallHeap ? 600 : 200);
}

void Hook(lua_State* lua, lua_Debug* place);

void SetHook(lua_State* lua, int instructions) {
  lua_sethook(lua, Hook, LUA_MASKCOUNT | (State::Of(lua).tracer != nullptr ? LUA_MASKLINE : 0), instructions);
}

void Hook(lua_State* lua, lua_Debug* place) {
  State& state = State::Of(lua);
  RaiseIfAborted(lua, state);
  if (place->event == LUA_HOOKLINE) {
    state.tracer->OnLine(lua, place);
  } else {
    SetHook(lua, kHookInstructions);  // an earlier run may have been aborted
    PaceCollector(state);
    state.host->OnProgress();
  }
  RaiseIfAborted(lua, state);
}

// Notes where the error was raised, while that is still known.
int HandleError(lua_State* lua) {
  lua_Debug place;
  const auto look = [&](int level) {
    return lua_getstack(lua, level, &place) != 0 && lua_getinfo(lua, "Sl", &place) != 0;
  };
  if (look(1) && (std::string_view(place.what) != "C" || look(2))) {
    State::Of(lua).failed_at = std::string(place.source) + ":" + std::to_string(place.currentline);
  }
  return 1;
}

// Lua runs the handler of an error from a hook without hooks: nothing could stop that one.
int HandleUnlessAborted(lua_State* lua) {
  if (!State::Of(lua).host->aborted().empty()) return 1;
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 1, 1);
  return 1;
}

int Xpcall(lua_State* lua) {
  if (lua_isfunction(lua, 2)) {
    lua_settop(lua, 2);
    lua_pushcclosure(lua, HandleUnlessAborted, 1);
  }
  return CallGuarded(lua);
}

// Pops the API, which the globals below it have under both of its names then.
void OfferApi(lua_State* lua) {
  MakeView(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "redis");
  lua_setfield(lua, -2, "server");
}

void PushWords(lua_State* lua, ScriptHost::Words words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  int index = 0;
  for (const std::string_view word : words) {
    Push(lua, word);
    lua_rawseti(lua, -2, ++index);
  }
}

// The limit on memory holds in here, where Lua can say that it was reached.
int ProtectedCall(State& state, ScriptHost* host, int arguments) {
  state.host = host;
  state.resp = 2;
  state.failed_at.clear();
  state.heap.set_limit(state.memory_limit);
  const int result = lua_pcall(state.main, arguments, 1, kErrorHandler);
  state.heap.set_limit(SIZE_MAX);
  state.host = nullptr;
  return result;
}

// Of the error on top, which a call has ended with.
std::string ErrorText(lua_State* lua, int result) {
  if (result == LUA_ERRMEM) {
    lua_gc(lua, LUA_GCCOLLECT, 0);
    return kScriptOutOfMemory;
  }
  if (lua_istable(lua, -1)) {
    PushField(lua, "err");
    return lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : "ERR unknown error";
  }
  if (lua_isboolean(lua, -1)) return lua_toboolean(lua, -1) != 0 ? "ERR true" : "ERR false";
  return std::string("ERR ") + (lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : luaL_typename(lua, -1));
}

absl::Status Failure(lua_State* lua, const char* what, const std::string& why) {
  lua_settop(lua, kFixedTop);
  return absl::InvalidArgumentError(what + why);
}

}  // namespace

void RaiseIfAborted(lua_State* lua, const State& state) {
  if (state.host->aborted().empty()) return;
  SetHook(lua, 1);
  SetHook(state.main, 1);
  PushError(lua, state.host->aborted());
  lua_error(lua);
}

}  // namespace lua

Code::Code(lua::State* state) : state_(state), reference_(luaL_ref(state->main, LUA_REGISTRYINDEX)) {}

Code& Code::operator=(Code&& other) noexcept {
  std::swap(state_, other.state_);
  std::swap(reference_, other.reference_);
  return *this;
}

Code::~Code() {
  if (state_ != nullptr) luaL_unref(state_->main, LUA_REGISTRYINDEX, reference_);
}

Vm::Vm(Kind kind) : kind_(kind), state_(std::make_unique<lua::State>()) {
  const auto resize = [](void* state, void* block, size_t old_size, size_t new_size) {
    return static_cast<lua::State*>(state)->heap.Resize(block, old_size, new_size);
  };
  lua_State* const lua = state_->main = CHECK_NOTNULL(lua_newstate(resize, state_.get()));
  lua_atpanic(lua, [](lua_State* state) -> int {
    LOG(FATAL) << "Lua: " << storage::UserDataOrRedacted(lua::ToText(state, -1));
  });
  lua::CheckStringTable(lua);
  lua::PushSandbox(lua);
  lua::Guard(lua, "xpcall", lua::Xpcall);
  lua::PushRunningApi(lua, kind);
  lua::OfferApi(lua);
  lua_newtable(lua);
  lua::RefuseMissing(lua);
  lua::PushLoadingApi(lua);
  lua::RefuseMissing(lua);
  lua::OfferApi(lua);
  lua_pushcfunction(lua, lua::HandleError);
  lua::Push(lua, "KEYS");
  lua::Push(lua, "ARGV");
  lua_getfield(lua, lua::kGlobals, "cjson");
  state_->json_defaults = lua::ReadJsonSettings(lua);
  lua_pop(lua, 1);
  CHECK_EQ(lua_gettop(lua), lua::kFixedTop);
  lua::SetHook(lua, lua::kHookInstructions);
}

Vm::~Vm() { lua_close(state_->main); }

void Vm::set_memory_limit(size_t bytes) { state_->memory_limit = bytes; }

size_t Vm::memory() const { return state_->heap.used(); }

void Vm::CollectSome() {
  constexpr int kStepKilobytes = 256;
  lua::PaceCollector(*state_);
  collected_ = std::min(collected_, memory());
  if (memory() < collected_ + lua::kSmallHeap) return;
  // The last run's arguments may be what is large.
  for (const int name : {lua::kKeysName, lua::kArgvName}) {
    lua_pushvalue(state_->main, name);
    lua_pushnil(state_->main);
    lua_rawset(state_->main, lua::kGlobals);
  }
  if (lua_gc(state_->main, LUA_GCSTEP, kStepKilobytes) == 0) return;
  // What died during a collection goes in the next, and Lua's buffers are halved by each.
  if (std::exchange(after_collection_, memory()) == memory()) collected_ = memory();
}

void Vm::Trace(lua::Tracer* tracer) {
  state_->tracer = tracer;
  lua::SetHook(state_->main, lua::kHookInstructions);
}

absl::StatusOr<Code> Vm::Compile(std::string_view script) {
  lua_State* const lua = state_->main;
  if (lua::Compile(lua, script, "@user_script")) return Code(state_.get());
  return lua::Failure(lua, "ERR Error compiling script (new function): ", lua_tostring(lua, -1));
}

absl::StatusOr<std::vector<Routine>> Vm::LoadLibrary(std::string_view library, ScriptHost* host) {
  lua_State* const lua = state_->main;
  if (!lua::Compile(lua, library, "@user_function")) {
    return lua::Failure(lua, "ERR Error compiling function: ", lua_tostring(lua, -1));
  }
  const auto show = [lua](int globals) {
    lua_pushvalue(lua, globals);
    lua::Retarget(lua, LUA_GLOBALSINDEX);
  };
  std::vector<Routine> functions;
  state_->registered = &functions;
  show(lua::kLoadingGlobals);
  const int result = lua::ProtectedCall(*state_, host, 0);
  show(lua::kGlobals);
  state_->registered = nullptr;
  if (result != 0) return lua::Failure(lua, "ERR Error registering functions: ", lua::ErrorText(lua, result));
  lua_settop(lua, lua::kFixedTop);
  return functions;
}

bool Vm::MayKeepState(std::string_view library, std::span<const Routine> functions) {
  lua_State* const lua = state_->main;
  lua_newtable(lua);
  int count = 0;
  for (const Routine& function : functions) {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, function.code.reference_);
    lua_rawseti(lua, -2, ++count);
  }
  const bool keeps = lua::MayKeepState(lua, library);
  lua_settop(lua, lua::kFixedTop);
  return keeps;
}

void Vm::RestoreLibraries(const Routine& next) {
  state_->random.reset();
  const bool has_own = next.json_settings != nullptr && !next.json_settings->empty();
  if (!state_->configured_json && !has_own) return;
  lua_getfield(state_->main, lua::kGlobals, "cjson");
  lua::WriteJsonSettings(state_->main, has_own ? *next.json_settings : state_->json_defaults);
  lua_pop(state_->main, 1);
  state_->configured_json = has_own;
}

void Vm::Run(const Routine& routine, ScriptHost::Words keys, ScriptHost::Words arguments, ScriptHost* host,
             ReplyWriter* reply) {
  lua_State* const lua = state_->main;
  const bool globals = kind_ == Kind::kScripts;
  const auto pass = [&](int name, ScriptHost::Words words) {
    if (globals) lua_pushvalue(lua, name);
    lua::PushWords(lua, words);
    if (globals) lua_rawset(lua, lua::kGlobals);
  };
  // Lua does not collect when it is refused memory: no run is to fail for the garbage of others.
  if (memory() > collected_ / 2 + state_->memory_limit / 2) {
    lua_gc(lua, LUA_GCCOLLECT, 0);
    collected_ = memory();
  }
  RestoreLibraries(routine);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, routine.code.reference_);
  pass(lua::kKeysName, keys);
  pass(lua::kArgvName, arguments);
  const int result = lua::ProtectedCall(*state_, host, globals ? 0 : 2);
  if (routine.json_settings != nullptr && state_->configured_json) {
    lua_getfield(lua, lua::kGlobals, "cjson");
    *routine.json_settings = lua::ReadJsonSettings(lua);
    lua_pop(lua, 1);
  }
  if (result == 0) return lua::WriteValue(lua, state_->resp, state_->memory_limit, reply);
  std::string text = lua::ErrorText(lua, result);
  if (!state_->failed_at.empty()) text += " script: " + routine.name + ", on " + state_->failed_at + ".";
  reply->Error(text);
  lua_settop(lua, lua::kFixedTop);
}

}  // namespace skein::node
