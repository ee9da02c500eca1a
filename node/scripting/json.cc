// cjson: the system's lua-cjson. It counts bytes in an int, and ends the process when that or its memory runs out; so
// what it is given is measured first.
#include <algorithm>

#include "node/scripting/codecs.h"

namespace skein::node::lua {

extern "C" int luaopen_cjson(lua_State* lua);

namespace {

constexpr int kMaxDepth = 1000;
constexpr double kScalarBytes = 24;  // a number, with what stands between values
constexpr double kEscapeBytes = 6;   // of one byte in a string
constexpr double kNullBytes = 5;

// An upper bound for the length of the array that cjson makes of a table, filling the gaps with null. A highest index
// that is too sparse does not rule an array out: cjson keeps it in an int, and after an overflow uses a lower one.
double MaxArrayLength(lua_State* lua, double highest, double count) {
  lua_getfield(lua, LUA_ENVIRONINDEX, "encode_sparse_array");
  lua_call(lua, 0, 3);
  const double ratio = lua_tonumber(lua, -2), safe = lua_tonumber(lua, -1);
  lua_pop(lua, 3);
  return ratio == 0 ? highest : std::min(highest, std::max(count * ratio, safe));
}

double BytesOf(lua_State* lua, int index) {
  const bool text = lua_type(lua, index) == LUA_TSTRING;
  return kScalarBytes + (text ? kEscapeBytes * static_cast<double>(lua_objlen(lua, index)) : 0);
}

// Adds what the value on top takes at most.
void Measure(lua_State* lua, int depth, double* bytes) {
  *bytes += BytesOf(lua, -1);
  if (lua_istable(lua, -1)) {
    if (depth > kMaxDepth || lua_checkstack(lua, 4) == 0) {
      luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth);
    }
    double highest = 0, count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
      ++count;
      if (lua_type(lua, -2) == LUA_TNUMBER) highest = std::max(highest, lua_tonumber(lua, -2));
      *bytes += BytesOf(lua, -2);
      Measure(lua, depth + 1, bytes);
    }
    if (highest > count) *bytes += MaxArrayLength(lua, highest, count) * kNullBytes;
  }
  if (*bytes > kMaxEncoded) luaL_error(lua, "Cannot serialise, the value is too large");
}

int Encode(lua_State* lua) {
  double bytes = 0;
  if (lua_gettop(lua) == 1) Measure(lua, 1, &bytes);
  return CallGuarded(lua);
}

int Decode(lua_State* lua) {
  if (lua_type(lua, 1) == LUA_TSTRING && lua_objlen(lua, 1) > kMaxEncoded) {
    return luaL_error(lua, "Cannot parse, the text is too large");
  }
  return CallGuarded(lua);
}

int New(lua_State* lua) {
  PushJson(lua);
  return 1;
}

}  // namespace

void PushJson(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_cjson);
  lua_call(lua, 0, 1);
  Guard(lua, "encode", Encode);
  Guard(lua, "decode", Decode);
  SetFunction(lua, "new", New);
  // For MaxArrayLength, where no script can replace it.
  lua_getfield(lua, -1, "encode");
  lua_newtable(lua);
  lua_getfield(lua, -3, "encode_sparse_array");
  lua_setfield(lua, -2, "encode_sparse_array");
  lua_setfenv(lua, -2);
  lua_pop(lua, 1);
}

}  // namespace skein::node::lua
