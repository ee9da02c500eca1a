// Read-only tables, which keep a script from leaving state for the next one.
//
// Stock Lua lacks them. A view is an empty table whose metatable refers to the real one. The few functions that bypass
// metatables are wrapped to handle views.
#ifndef SKEIN_NODE_SCRIPTING_READ_ONLY_H_
#define SKEIN_NODE_SCRIPTING_READ_ONLY_H_

#include "node/scripting/lua.h"

namespace skein::node::lua {

// Replaces the table on top by a view of it.
void MakeView(lua_State* lua);
bool IsView(lua_State* lua, int index);
// Pops a table and makes the view at `index` refer to it.
void Retarget(lua_State* lua, int index);
// Makes reading a missing field of the table on top an error.
void RefuseMissing(lua_State* lua);
// Wraps the functions that bypass metatables, in the globals table on top and in its `table` library.
void TeachAboutViews(lua_State* lua);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_READ_ONLY_H_
