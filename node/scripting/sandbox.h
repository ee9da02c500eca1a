// The globals that scripts have, as in Redis: nothing that reaches files, the process or another script. Functions of
// Lua 5.1.5 that hostile arguments can crash are guarded here.
#ifndef SKEIN_NODE_SCRIPTING_SANDBOX_H_
#define SKEIN_NODE_SCRIPTING_SANDBOX_H_

#include <string_view>

#include "node/scripting/lua.h"

namespace skein::node::lua {

// Pushes the table of globals, which the caller may extend. Scripts get a read-only view of it as _G.
void PushSandbox(lua_State* lua);

// Pushes the compiled function or the error. Accepts only source text, because untrusted bytecode is unsafe in Lua.
bool Compile(lua_State* lua, std::string_view source, const char* chunk_name);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_SANDBOX_H_
