// The libraries with which scripts encode and decode values. Each function pushes its table.
#ifndef SKEIN_NODE_SCRIPTING_CODECS_H_
#define SKEIN_NODE_SCRIPTING_CODECS_H_

#include <cstddef>

#include "node/scripting/lua.h"
#include "node/scripting/state.h"

namespace skein::node::lua {

// The maximum size of an encoded value, and of cjson's input. The codecs use memory outside Lua's accounting.
inline constexpr size_t kMaxEncoded = size_t{768} << 20;

void PushJson(lua_State* lua);     // cjson
void PushMsgpack(lua_State* lua);  // cmsgpack
void PushStruct(lua_State* lua);   // struct

// These are for the cjson table on top of the stack.
JsonSettings ReadJsonSettings(lua_State* lua);
void WriteJsonSettings(lua_State* lua, const JsonSettings& values);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_CODECS_H_
