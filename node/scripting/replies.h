// Replies as Lua values, and Lua values as replies.
// Source: the Redis documentation, "Redis Lua API reference", data type conversion.
#ifndef SKEIN_NODE_SCRIPTING_REPLIES_H_
#define SKEIN_NODE_SCRIPTING_REPLIES_H_

#include <string_view>

#include "node/resp/reply.h"
#include "node/scripting/lua.h"

namespace skein::node::lua {

// Consumes the first reply of `resp`, which must come from this node, and pushes it as a Lua value.
void PushReply(lua_State* lua, std::string_view* resp);

// Pushes {err = text}. The text begins with its code.
void PushError(lua_State* lua, std::string_view text);

// Writes the value on top, and pops it. Runs no Lua code. `script_resp`: what redis.setresp has chosen. A reply of more
// than `max_bytes` becomes an error.
void WriteValue(lua_State* lua, int script_resp, size_t max_bytes, ReplyWriter* reply);

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_REPLIES_H_
