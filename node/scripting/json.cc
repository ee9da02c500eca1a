// cjson: the system's lua-cjson. It counts bytes in an int, and ends the process when that or its memory runs out; so
// what it is given is measured first.
#include <algorithm>
#include <string_view>

#include "node/scripting/codecs.h"
#include "node/scripting/json_markers.h"
#include "node/scripting/state.h"

namespace skein::node::lua {

extern "C" int luaopen_cjson(lua_State* lua);

namespace {

constexpr char kTagsArrays[] = "decode_array_with_array_mt", kPrecision[] = "encode_number_precision";
// The highest precision of the library, and the one that stands for as many digits as a number needs.
constexpr int kLibraryDigits = 14, kExactDigits = 17;
// Each of these functions sets the values that it is given, and returns the current ones.
constexpr const char* kSettings[] = {"decode_invalid_numbers", "decode_max_depth", "encode_invalid_numbers",
                                     "encode_keep_buffer",     "encode_max_depth", kPrecision,
                                     "encode_sparse_array",    kTagsArrays};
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

// Whether a setting that the library lacks is on. These are all on by default.
bool IsOn(lua_State* lua, const char* name) {
  lua_getfield(lua, LUA_ENVIRONINDEX, name);
  const bool on = lua_isnil(lua, -1) || lua_toboolean(lua, -1) != 0;
  lua_pop(lua, 1);
  return on;
}

// Adds what the value on top takes at most, and notes whether it needs a marker.
void Measure(lua_State* lua, int depth, double* bytes, bool* needs_markers) {
  *bytes += BytesOf(lua, -1);
  if (lua_istable(lua, -1)) {
    if (depth > kMaxDepth || lua_checkstack(lua, 5) == 0) {
      luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth);
    }
    double highest = 0, count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
      ++count;
      if (lua_type(lua, -2) == LUA_TNUMBER) highest = std::max(highest, lua_tonumber(lua, -2));
      *bytes += BytesOf(lua, -2);
      lua_pushvalue(lua, -2);
      *needs_markers |= IsLongNumber(lua) && IsOn(lua, kPrecision);
      lua_pop(lua, 1);
      Measure(lua, depth + 1, bytes, needs_markers);
    }
    if (highest > count) *bytes += MaxArrayLength(lua, highest, count) * kNullBytes;
  }
  if (lua_istable(lua, -1) ? IsEmptyArray(lua) : IsLongNumber(lua) && IsOn(lua, kPrecision)) {
    *needs_markers = true;
    *bytes += 2 * kScalarBytes;  // its marker
  }
  if (*bytes > kMaxEncoded) luaL_error(lua, "Cannot serialise, the value is too large");
}

int Encode(lua_State* lua) {
  double bytes = 0;
  bool needs_markers = false;
  if (lua_gettop(lua) == 1) Measure(lua, 1, &bytes, &needs_markers);
  if (!needs_markers) return CallGuarded(lua);
  CopyWithMarkers(lua, /*numbers=*/IsOn(lua, kPrecision));
  CallGuarded(lua);
  Push(lua, RemoveMarkers(ToText(lua, -1)));
  return 1;
}

int DecodeText(lua_State* lua) {
  if (lua_type(lua, 1) == LUA_TSTRING && lua_objlen(lua, 1) > kMaxEncoded) {
    return luaL_error(lua, "Cannot parse, the text is too large");
  }
  return CallGuarded(lua);
}

int Decode(lua_State* lua) {
  // The original text first, so that errors have its positions.
  DecodeText(lua);
  if (!IsOn(lua, kTagsArrays)) return 1;
  if (const std::string marked = MarkEmptyArrays(ToText(lua, 1)); !marked.empty()) {
    lua_settop(lua, 0);
    Push(lua, marked);
    DecodeText(lua);
  }
  TagArrays(lua);
  return 1;
}

int SetTagsArrays(lua_State* lua) {
  static constexpr const char* kChoices[] = {"off", "on", nullptr};
  luaL_argcheck(lua, lua_gettop(lua) <= 1, 2, "found too many arguments");
  if (!lua_isnoneornil(lua, 1)) {
    lua_pushboolean(lua, lua_isboolean(lua, 1) ? lua_toboolean(lua, 1) : luaL_checkoption(lua, 1, nullptr, kChoices));
    lua_setfield(lua, LUA_ENVIRONINDEX, kTagsArrays);
  }
  lua_pushboolean(lua, IsOn(lua, kTagsArrays) ? 1 : 0);
  return 1;
}

int Configure(lua_State* lua) {
  if (lua_gettop(lua) != 0) State::Of(lua).configured_json = true;
  return CallGuarded(lua);
}

int ConfigurePrecision(lua_State* lua) {
  const bool sets = !lua_isnoneornil(lua, 1);
  const bool exact = sets ? lua_tonumber(lua, 1) == kExactDigits : IsOn(lua, kPrecision);
  if (sets && exact) {
    lua_pushinteger(lua, kLibraryDigits);
    lua_replace(lua, 1);
  }
  Configure(lua);
  lua_pushboolean(lua, exact ? 1 : 0);
  lua_setfield(lua, LUA_ENVIRONINDEX, kPrecision);
  if (exact) lua_pushinteger(lua, kExactDigits);
  return 1;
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
  SetFunction(lua, kTagsArrays, SetTagsArrays);
  for (const char* name : kSettings)
    Guard(lua, name, std::string_view(name) == kPrecision ? ConfigurePrecision : Configure);
  // What these functions share, where no script can replace it.
  lua_newtable(lua);
  lua_getfield(lua, -2, "encode_sparse_array");
  lua_setfield(lua, -2, "encode_sparse_array");
  for (const char* name : {"encode", "decode", kTagsArrays, kPrecision}) {
    lua_getfield(lua, -2, name);
    lua_pushvalue(lua, -2);
    lua_setfenv(lua, -2);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
}

JsonSettings ReadJsonSettings(lua_State* lua) {
  JsonSettings values;
  const int top = lua_gettop(lua);
  for (const char* name : kSettings) {
    lua_getfield(lua, top, name);
    lua_call(lua, 0, LUA_MULTRET);
    for (int i = top + 1; i <= lua_gettop(lua); ++i) {
      values[name].emplace_back(!lua_isboolean(lua, i) ? ToText(lua, i) : lua_toboolean(lua, i) != 0 ? "on" : "off");
    }
    lua_settop(lua, top);
  }
  return values;
}

void WriteJsonSettings(lua_State* lua, const JsonSettings& values) {
  for (const auto& [name, arguments] : values) {
    lua_getfield(lua, -1, name.c_str());
    for (const std::string& argument : arguments) Push(lua, argument);
    lua_call(lua, static_cast<int>(arguments.size()), 0);
  }
}

}  // namespace skein::node::lua
