// The state that a Lua VM (vm.h) shares with its C callbacks.
#ifndef SKEIN_NODE_SCRIPTING_STATE_H_
#define SKEIN_NODE_SCRIPTING_STATE_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/scripting/heap.h"
#include "node/scripting/lua.h"
#include "node/scripting/vm.h"
#include "node/util/buffer.h"

namespace skein::node::lua {

// The VM's interface to a debugger.
class Tracer {
 public:
  virtual ~Tracer() = default;
  virtual void OnLine(lua_State* lua, lua_Debug* place) = 0;
  virtual void OnBreakpoint() = 0;           // redis.breakpoint
  virtual void OnDebug(lua_State* lua) = 0;  // redis.debug, whose arguments are on the stack
};

// The names of cjson's functions that change a setting, and their arguments.
using JsonSettings = std::map<std::string, std::vector<std::string>>;

struct State {
  static State& Of(lua_State* lua) {
    void* state = nullptr;
    lua_getallocf(lua, &state);
    return *static_cast<State*>(state);
  }

  Heap heap;
  size_t memory_limit = SIZE_MAX / 2;
  lua_State* main = nullptr;
  Tracer* tracer = nullptr;

  // ---- Of one run
  ScriptHost* host = nullptr;
  std::vector<Routine>* registered = nullptr;  // null: no library is being loaded
  int resp = 2;
  std::string failed_at;           // "@user_script:3"
  std::optional<uint64_t> random;  // the state of math.random, once the run has called math.randomseed
  bool configured_json = false;    // The run may have changed a setting of cjson.
  JsonSettings json_defaults;

  // ---- Buffers for one command, reused to avoid allocations
  std::vector<std::string_view> words;
  std::vector<std::array<char, 32>> numbers;
  Buffer reply;
};

// vm.cc. If the host has aborted the script: raises its error, as every further instruction will.
void RaiseIfAborted(lua_State* lua, const State& state);

// Defined in api.cc. These push the `redis` table for running code, and for a library that is being loaded.
void PushRunningApi(lua_State* lua, Vm::Kind kind);
void PushLoadingApi(lua_State* lua);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_STATE_H_
