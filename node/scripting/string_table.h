// Makes Lua hash every byte of a string.
//
// Lua 5.1 interns all strings and hashes at most 31 bytes of each, so long strings that differ only in other bytes
// collide, and creating n of them takes O(n^2) time. The build links Lua's static library with --wrap for its internal
// function luaS_newlstr, through which every string is created. string_table.cc has the replacement.
#ifndef SKEIN_NODE_SCRIPTING_STRING_TABLE_H_
#define SKEIN_NODE_SCRIPTING_STRING_TABLE_H_

#include "node/scripting/lua.h"

namespace skein::node::lua {

// Aborts unless the replacement is in effect and the library has the memory layout that it assumes.
// Call it on a new state, before any long string is created.
void CheckStringTable(lua_State* lua);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_STRING_TABLE_H_
