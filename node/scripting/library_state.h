// Decides whether a function library can keep state from one call to the next.
//
// Globals are read-only, so such state can only be in the upvalues that its functions have after loading. A library has
// none if no function body assigns to one of these variables, and the tables in them are only read. The proof goes by
// names and ignores scopes, so it can only err toward "may keep state".
#ifndef SKEIN_NODE_SCRIPTING_LIBRARY_STATE_H_
#define SKEIN_NODE_SCRIPTING_LIBRARY_STATE_H_

#include <string_view>

#include "node/scripting/lua.h"

namespace skein::node::lua {

// The top of the stack is a list of the functions that `source` has just registered. Leaves garbage in that list and
// above it.
bool MayKeepState(lua_State* lua, std::string_view source);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_LIBRARY_STATE_H_
