#include "node/scripting/read_only.h"

namespace skein::node::lua {
namespace {

constexpr char kReadOnly[] = "Attempt to modify a readonly table";
char view_mark;  // its address is a key in the metatable of every view; no script can make it

int RefuseAssignment(lua_State* lua) { return luaL_error(lua, kReadOnly); }

int Missing(lua_State* lua) {
  if (lua_isstring(lua, 2) == 0) {
    return luaL_error(lua, "Second argument to luaProtectedTableError must be a string or number");
  }
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", lua_tostring(lua, 2));
}

// Guards a function that changes its first argument.
int Writes(lua_State* lua) {
  if (!IsView(lua, 1)) return CallGuarded(lua);
  Push(lua, kReadOnly);
  return lua_error(lua);
}

// Guards one that reads its first argument, and does not return it.
int Reads(lua_State* lua) {
  if (IsView(lua, 1)) {
    luaL_getmetafield(lua, 1, "__index");
    lua_replace(lua, 1);
  }
  return CallGuarded(lua);
}

// Upvalues: `next` as it was, and as it is.
int Pairs(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_pushvalue(lua, lua_upvalueindex(IsView(lua, 1) ? 2 : 1));
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

}  // namespace

bool IsView(lua_State* lua, int index) {
  if (lua_getmetatable(lua, index) == 0) return false;
  lua_pushlightuserdata(lua, &view_mark);
  lua_rawget(lua, -2);
  const bool marked = lua_toboolean(lua, -1) != 0;
  lua_pop(lua, 2);
  return marked;
}

void MakeView(lua_State* lua) {
  lua_newtable(lua);
  lua_createtable(lua, 0, 4);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  SetFunction(lua, "__newindex", RefuseAssignment);
  lua_pushvalue(lua, -2);
  lua_setfield(lua, -2, "__metatable");  // getmetatable gives nothing that could be changed
  lua_pushlightuserdata(lua, &view_mark);
  lua_pushboolean(lua, 1);
  lua_rawset(lua, -3);
  lua_setmetatable(lua, -2);
  lua_replace(lua, -2);
}

void Retarget(lua_State* lua, int index) {
  lua_getmetatable(lua, index);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 1);
}

void RefuseMissing(lua_State* lua) {
  lua_newtable(lua);
  SetFunction(lua, "__index", Missing);
  lua_setmetatable(lua, -2);
}

void TeachAboutViews(lua_State* lua) {
  for (const char* name : {"rawset", "setmetatable"}) Guard(lua, name, Writes);
  for (const char* name : {"rawget", "next"}) Guard(lua, name, Reads);
  lua_getfield(lua, -1, "next");
  lua_getupvalue(lua, -1, 2);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, Pairs, 2);
  lua_setfield(lua, -2, "pairs");
  lua_getfield(lua, -1, "table");
  Guard(lua, "insert", Writes);
  Guard(lua, "foreach", Reads);
  lua_pop(lua, 1);
}

}  // namespace skein::node::lua
