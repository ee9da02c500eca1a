// Carries through the system's lua-cjson what it would change: it encodes an empty array as {}, and rounds numbers to
// 14 digits. Decoded arrays get a metatable, as with cjson.decode_array_with_array_mt. While cjson works, an empty
// array holds a marker as its only element, and a long number is a string of the marker and its digits.
#ifndef SKEIN_NODE_SCRIPTING_JSON_MARKERS_H_
#define SKEIN_NODE_SCRIPTING_JSON_MARKERS_H_

#include <string>
#include <string_view>

#include "node/scripting/lua.h"

namespace skein::node::lua {

// Returns the JSON text with a marker in each empty array, or nothing if it has none.
std::string MarkEmptyArrays(std::string_view json);
// Gives the metatable to the arrays in the decoded value on top, and removes the markers.
void TagArrays(lua_State* lua);

// Whether the table on top is empty and has an array's metatable.
bool IsEmptyArray(lua_State* lua);
// Whether the value on top is a number that 14 digits cannot represent.
bool IsLongNumber(lua_State* lua);
// Replaces the value on top with a copy in which such tables, and with `numbers` such numbers, are marked.
void CopyWithMarkers(lua_State* lua, bool numbers);
std::string RemoveMarkers(std::string_view json);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_JSON_MARKERS_H_
