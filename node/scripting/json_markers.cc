#include "node/scripting/json_markers.h"

#include <cmath>
#include <cstdlib>

#include "fmt/format.h"
#include "node/scripting/codecs.h"
#include "node/util/random_id.h"

namespace skein::node::lua {
namespace {

constexpr char kArrayField[] = "__is_cjson_array";

// Random, so that no data contains it.
const std::string& Marker() {
  static const auto* const marker = new std::string(RandomId());
  return *marker;
}

void ReserveStack(lua_State* lua) { luaL_checkstack(lua, 6, "the JSON value is nested too deeply"); }

// The metatable is at `metatable`. The size of Lua's stack limits the depth.
void Tag(lua_State* lua, int metatable) {
  if (!lua_istable(lua, -1)) return;
  ReserveStack(lua);
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) Tag(lua, metatable);
  // The keys of objects are strings.
  lua_rawgeti(lua, -1, 1);
  const bool is_array = !lua_isnil(lua, -1);
  const bool marked = lua_type(lua, -1) == LUA_TSTRING && ToText(lua, -1) == Marker();
  lua_pop(lua, 1);
  if (marked) {
    lua_pushnil(lua);
    lua_rawseti(lua, -2, 1);
  }
  if (!is_array) return;
  lua_pushvalue(lua, metatable);
  lua_setmetatable(lua, -2);
}

}  // namespace

std::string MarkEmptyArrays(std::string_view json) {
  std::string marked;
  size_t copied = 0;
  bool in_string = false;
  for (size_t i = 0; i < json.size(); ++i) {
    if (in_string && json[i] == '\\') {
      ++i;
    } else if (json[i] == '"') {
      in_string = !in_string;
    } else if (!in_string && json[i] == '[') {
      const size_t next = json.find_first_not_of(" \t\r\n", i + 1);
      if (next == std::string_view::npos || json[next] != ']') continue;
      marked.append(json.substr(copied, next - copied)).append("\"").append(Marker()).append("\"");
      copied = next;
      if (marked.size() > kMaxEncoded) break;  // the caller refuses it
    }
  }
  return marked.empty() ? marked : marked.append(json.substr(copied));
}

void TagArrays(lua_State* lua) {
  lua_newtable(lua);
  lua_pushboolean(lua, 1);
  lua_setfield(lua, -2, kArrayField);
  lua_insert(lua, -2);
  Tag(lua, lua_gettop(lua) - 1);
  lua_remove(lua, -2);
}

bool IsEmptyArray(lua_State* lua) {
  if (luaL_getmetafield(lua, -1, kArrayField) == 0) return false;
  const bool tagged = lua_toboolean(lua, -1) != 0;
  lua_pop(lua, 1);
  lua_pushnil(lua);
  if (lua_next(lua, -2) == 0) return tagged;
  lua_pop(lua, 2);
  return false;
}

bool IsLongNumber(lua_State* lua) {
  if (lua_type(lua, -1) != LUA_TNUMBER) return false;
  const double number = lua_tonumber(lua, -1);
  if (!std::isfinite(number)) return false;
  // A larger integer would get an exponent, even if it ends with zeros.
  if (number == std::trunc(number) && std::abs(number) < 1e16) return std::abs(number) >= 1e14;
  return std::strtod(fmt::format("{:.14g}", number).c_str(), nullptr) != number;
}

void CopyWithMarkers(lua_State* lua, bool numbers) {
  ReserveStack(lua);
  if (numbers && IsLongNumber(lua)) {
    Push(lua, fmt::format("{}{}", Marker(), lua_tonumber(lua, -1)));
    lua_remove(lua, -2);
  }
  if (!lua_istable(lua, -1)) return;
  const bool empty_array = IsEmptyArray(lua);
  lua_newtable(lua);
  if (empty_array) {
    Push(lua, Marker());
    lua_rawseti(lua, -2, 1);
  }
  for (lua_pushnil(lua); lua_next(lua, -3) != 0; lua_rawset(lua, -4)) {
    CopyWithMarkers(lua, numbers);
    lua_pushvalue(lua, -2);
    if (numbers && IsLongNumber(lua)) {
      Push(lua, fmt::to_string(lua_tonumber(lua, -1)));
      lua_remove(lua, -2);
    }
    lua_insert(lua, -2);
  }
  lua_remove(lua, -2);
}

std::string RemoveMarkers(std::string_view json) {
  const std::string opening = "\"" + Marker();
  std::string text;
  for (size_t at = json.find(opening); at != std::string_view::npos; at = json.find(opening)) {
    const size_t digits = at + opening.size(), end = json.find('"', digits);
    text.append(json.substr(0, at)).append(json.substr(digits, end - digits));
    json.remove_prefix(end + 1);
  }
  return text.append(json);
}

}  // namespace skein::node::lua
