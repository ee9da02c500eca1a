// cjson.decode_array_with_array_mt, which the system's lua-cjson lacks: decoded arrays get a metatable, by which an
// empty one is encoded as [] again instead of {}. While cjson works, an empty array holds a marker as its only element.
#ifndef SKEIN_NODE_SCRIPTING_JSON_ARRAYS_H_
#define SKEIN_NODE_SCRIPTING_JSON_ARRAYS_H_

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
// Replaces the value on top with a copy in which such tables hold a marker.
void CopyWithMarkers(lua_State* lua);
std::string RemoveMarkers(std::string_view json);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_JSON_ARRAYS_H_
