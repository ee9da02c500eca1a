// The Lua 5.1 API, with helpers. This is Lua's C++ build, whose errors are exceptions and so run destructors. No
// exception leaves this folder.
#ifndef SKEIN_NODE_SCRIPTING_LUA_H_
#define SKEIN_NODE_SCRIPTING_LUA_H_

#include <cmath>
#include <cstdint>
#include <limits>
#include <lua5.1/lua.hpp>
#include <string>
#include <string_view>

namespace skein::node::lua {

inline void Push(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}

// Returns the string at `index`; a number is converted in place. For other types, data() is null.
inline std::string_view ToText(lua_State* lua, int index) {
  size_t size = 0;
  const char* const data = lua_tolstring(lua, index, &size);
  return {data, size};
}

// Like ToText for a function argument, but raises an error unless it is a string or a number.
inline std::string_view CheckText(lua_State* lua, int index) {
  size_t size = 0;
  const char* const data = luaL_checklstring(lua, index, &size);
  return {data, size};
}

// Rounds toward zero. Values out of range become INT64_MIN, as in Redis on x86.
inline int64_t Truncate(double number) {
  return std::fabs(number) < 0x1p63 ? static_cast<int64_t>(number) : std::numeric_limits<int64_t>::min();
}

// Pushes a field of the table on top of the stack, bypassing its metatable. Returns the field's type.
inline int PushField(lua_State* lua, std::string_view name) {
  Push(lua, name);
  lua_rawget(lua, -2);
  return lua_type(lua, -1);
}

// These set a field of the table on top.
inline void SetFunction(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_setfield(lua, -2, name);
}
inline void SetText(lua_State* lua, const char* name, std::string_view text) {
  Push(lua, text);
  lua_setfield(lua, -2, name);
}
inline void SetNumber(lua_State* lua, const char* name, double number) {
  lua_pushnumber(lua, number);
  lua_setfield(lua, -2, name);
}

// Replaces a C function of the table on top with `guard`, which checks the arguments and ends with CallGuarded. The
// original runs in the guard's frame with its own upvalue, so its error messages are unchanged.
inline void Guard(lua_State* lua, const char* name, lua_CFunction guard) {
  lua_getfield(lua, -1, name);
  if (lua_getupvalue(lua, -1, 1) == nullptr) lua_pushnil(lua);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, guard, 2);
  lua_setfield(lua, -2, name);
}
inline int CallGuarded(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(2))(lua); }

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_LUA_H_
