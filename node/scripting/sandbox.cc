#include "node/scripting/sandbox.h"

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <random>
#include <string>

#include "node/scripting/codecs.h"
#include "node/scripting/read_only.h"
#include "node/scripting/state.h"

namespace skein::node::lua {

extern "C" int luaopen_bit(lua_State* lua);

namespace {

constexpr size_t kMaxSource = size_t{64} << 20;
// Each of them may be a level of the matcher's recursion, which has no limit of its own.
constexpr ptrdiff_t kMaxPatternOperators = 5000;

int Loaded(lua_State* lua, std::string_view source, const char* name) {
  if (Compile(lua, source, name)) return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int LoadString(lua_State* lua) {
  const std::string_view source = CheckText(lua, 1);
  return Loaded(lua, source, luaL_optstring(lua, 2, source.data()));
}

// All pieces first: the parser does not survive a reader that collects garbage.
int Load(lua_State* lua) {
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  std::string source;
  while (source.size() <= kMaxSource) {
    lua_pushnil(lua);
    lua_pushvalue(lua, 1);
    if (lua_pcall(lua, 0, 1, 0) != 0) return 2;
    if (!lua_isnil(lua, -1) && lua_isstring(lua, -1) == 0) {
      lua_pop(lua, 1);
      Push(lua, "reader function must return a string");
      return 2;
    }
    const std::string_view piece = ToText(lua, -1);
    if (piece.empty()) break;
    source.append(piece);
    lua_pop(lua, 2);
  }
  return Loaded(lua, source, name);
}

// Errors of commands are tables; scripts that catch one have always been given its text.
int GuardedPcall(lua_State* lua) {
  const int results = CallGuarded(lua);
  if (lua_toboolean(lua, 1) != 0 || !lua_istable(lua, -1)) return results;
  lua_getfield(lua, -1, "err");
  lua_isstring(lua, -1) != 0 ? lua_replace(lua, -2) : lua_pop(lua, 1);
  return results;
}

// Lua's own counts the results in an int.
int UnpackTable(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int64_t first = luaL_optint(lua, 2, 1);
  const int64_t last = luaL_optint(lua, 3, static_cast<lua_Integer>(lua_objlen(lua, 1)));
  if (first > last) return 0;
  const auto count = static_cast<int>(std::min<int64_t>(last - first + 1, LUAI_MAXCSTACK + 1));
  if (lua_checkstack(lua, count) == 0) return luaL_error(lua, "too many results to unpack");
  for (int64_t i = first; i <= last; ++i) lua_rawgeti(lua, 1, static_cast<int>(i));
  return count;
}

int Matches(lua_State* lua) {
  const auto recurses = [](char c) { return std::string_view("?*+-").find(c) != std::string_view::npos; };
  const std::string_view pattern = lua_type(lua, 2) == LUA_TSTRING ? ToText(lua, 2) : "";
  if (std::ssize(pattern) > kMaxPatternOperators && std::ranges::count_if(pattern, recurses) > kMaxPatternOperators) {
    return luaL_error(lua, "pattern too complex");
  }
  return CallGuarded(lua);
}

int Find(lua_State* lua) { return lua_toboolean(lua, 4) != 0 ? CallGuarded(lua) : Matches(lua); }

// The library negates the number of digits, which overflows. More than eight there never are.
int ToHex(lua_State* lua) {
  if (lua_isnumber(lua, 2) != 0) {
    lua_pushinteger(lua, std::clamp(static_cast<int32_t>(Truncate(std::nearbyint(lua_tonumber(lua, 2)))), -8, 8));
    lua_replace(lua, 2);
  }
  return CallGuarded(lua);
}

// Those of lrand48, as in Redis. The state is the upvalue, unless the run has chosen a seed, which no other run sees.
uint64_t& RandomState(lua_State* lua) {
  std::optional<uint64_t>& seeded = State::Of(lua).random;
  return seeded.has_value() ? *seeded : *static_cast<uint64_t*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

int RandomSeed(lua_State* lua) {
  State::Of(lua).random = uint64_t{static_cast<uint32_t>(luaL_checkint(lua, 1))} << 16 | 0x330e;
  return 0;
}

int Random(lua_State* lua) {
  uint64_t& state = RandomState(lua);
  state = (state * 0x5deece66d + 0xb) & 0xffff'ffff'ffff;
  const double fraction = static_cast<double>((state >> 17) % INT32_MAX) / INT32_MAX;
  const int arguments = lua_gettop(lua);
  if (arguments > 2) return luaL_error(lua, "wrong number of arguments");
  if (arguments == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  const double low = arguments == 1 ? 1 : luaL_checkint(lua, 1);
  const double high = luaL_checkint(lua, arguments);
  luaL_argcheck(lua, low <= high, arguments, "interval is empty");
  lua_pushnumber(lua, std::floor(fraction * (high - low + 1)) + low);
  return 1;
}

void MendMath(lua_State* lua) {
  std::random_device device;
  *static_cast<uint64_t*>(lua_newuserdata(lua, sizeof(uint64_t))) = uint64_t{device()} << 32 | device();
  lua_pushcclosure(lua, Random, 1);
  lua_setfield(lua, -2, "random");
  SetFunction(lua, "randomseed", RandomSeed);
}

// Seconds of processor time that the process has used.
int ProcessClock(lua_State* lua) {
  lua_pushnumber(lua, static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  return 1;
}

void MendString(lua_State* lua) {
  for (const char* name : {"match", "gmatch", "gfind", "gsub"}) Guard(lua, name, Matches);
  Guard(lua, "find", Find);
}

// The metatable of strings leads to the real `string`: scripts are shown one that leads to its view.
void HideStringMetatable(lua_State* lua) {
  Push(lua, "");
  lua_getmetatable(lua, -1);
  lua_newtable(lua);
  lua_getglobal(lua, "string");
  lua_setfield(lua, -2, "__index");
  MakeView(lua);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 2);
}

}  // namespace

bool Compile(lua_State* lua, std::string_view source, const char* chunk_name) {
  if (source.size() > kMaxSource) {
    Push(lua, "the source is longer than 64 MiB");
    return false;
  }
  if (source.starts_with(LUA_SIGNATURE[0])) source = " \033";  // as text it is a syntax error
  return luaL_loadbuffer(lua, source.data(), source.size(), chunk_name) == 0;
}

void PushSandbox(lua_State* lua) {
  for (const lua_CFunction open : {luaopen_base, luaopen_table, luaopen_string, luaopen_math, luaopen_bit}) {
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 0);
  }
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  for (const char* name : {"dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy"}) {
    lua_pushnil(lua);
    lua_setfield(lua, -2, name);
  }
  SetFunction(lua, "load", Load);
  SetFunction(lua, "loadstring", LoadString);
  SetFunction(lua, "unpack", UnpackTable);
  Guard(lua, "pcall", GuardedPcall);
  TeachAboutViews(lua);

  const auto offer = [lua](const char* name) {
    MakeView(lua);
    lua_setfield(lua, -2, name);
  };
  const auto offer_standard = [&](const char* name, void (*mend)(lua_State*)) {
    lua_getfield(lua, -1, name);
    if (mend != nullptr) mend(lua);
    offer(name);
  };
  offer_standard("table", nullptr);
  offer_standard("coroutine", nullptr);
  offer_standard("string", MendString);
  offer_standard("math", MendMath);
  offer_standard("bit", [](lua_State* state) { Guard(state, "tohex", ToHex); });
  lua_newtable(lua);
  SetFunction(lua, "clock", ProcessClock);
  offer("os");
  PushJson(lua);
  offer("cjson");
  PushMsgpack(lua);
  offer("cmsgpack");
  PushStruct(lua);
  offer("struct");
  HideStringMetatable(lua);

  RefuseMissing(lua);
  lua_pushvalue(lua, -1);
  offer("_G");
  lua_getfield(lua, -1, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
}

}  // namespace skein::node::lua
