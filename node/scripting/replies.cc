#include "node/scripting/replies.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <string>

namespace skein::node::lua {
namespace {

constexpr int kMaxReplyDepth = 2000;

// Replaces the value on top by a table that has it under this name.
void Wrap(lua_State* lua, const char* name) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, name);
}

int64_t IntegerOf(std::string_view line) {
  int64_t number = 0;
  std::from_chars(line.data(), line.data() + line.size(), number);
  return number;
}

void PushString(lua_State* lua, char type, size_t size, std::string_view* resp) {
  const std::string_view bytes = resp->substr(0, size);
  resp->remove_prefix(size + 2);
  if (type == '$') return Push(lua, bytes);
  lua_createtable(lua, 0, 2);
  SetText(lua, "string", bytes.substr(4));
  SetText(lua, "format", bytes.substr(0, 3));
  Wrap(lua, "verbatim_string");
}

void PushAggregate(lua_State* lua, char type, int count, std::string_view* resp) {
  luaL_checkstack(lua, 5, "the reply is nested too deeply");
  lua_createtable(lua, type == '*' ? count : 0, 0);
  for (int i = 1; i <= count; ++i) {
    PushReply(lua, resp);
    if (type == '*') {
      lua_rawseti(lua, -2, i);
      continue;
    }
    type == '%' ? PushReply(lua, resp) : lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  if (type != '*') Wrap(lua, type == '%' ? "map" : "set");
}

std::string OneLine(std::string_view text) {
  std::string line(text);
  std::ranges::replace_if(
      line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return line;
}

class ValueWriter {
 public:
  ValueWriter(lua_State* lua, int script_resp, size_t end, ReplyWriter* reply)
      : lua_(lua), script_resp_(script_resp), end_(end), reply_(reply) {}
  bool too_large() const { return reply_->buffer()->size() > end_ || reply_->overflowed(); }

  // The one on top, which it pops.
  void Value(int depth) {
    const int top = lua_gettop(lua_), type = lua_type(lua_, top);
    if (type == LUA_TNUMBER) {
      reply_->Integer(Truncate(lua_tonumber(lua_, top)));
    } else if (type == LUA_TSTRING) {
      reply_->Bulk(ToText(lua_, top));
    } else if (type == LUA_TTABLE) {
      Table(depth + 1);
    } else if (type == LUA_TBOOLEAN && script_resp_ == 3) {
      reply_->Bool(lua_toboolean(lua_, top) != 0);
    } else if (type == LUA_TBOOLEAN && lua_toboolean(lua_, top) != 0) {
      reply_->Integer(1);
    } else {
      reply_->Null();
    }
    lua_settop(lua_, top - 1);
  }

 private:
  void Table(int depth) {
    if (depth > kMaxReplyDepth || lua_checkstack(lua_, 5) == 0) return reply_->Error("ERR reached lua stack limit");
    // One walk over a plain array costs less than asking for each name that makes a table something else.
    int count = 0;
    bool plain = true;
    for (lua_pushnil(lua_); plain && lua_next(lua_, -2) != 0; lua_pop(lua_, plain ? 1 : 2)) {
      plain = lua_type(lua_, -2) == LUA_TNUMBER && lua_tonumber(lua_, -2) == count + 1;
      if (plain) ++count;
    }
    if (!plain && Named(depth)) return;
    while (!plain && Holds(count + 1)) ++count;
    reply_->Array(count);
    for (int i = 1; i <= count && !too_large(); ++i) {
      lua_rawgeti(lua_, -1, i);
      Value(depth);
    }
  }
  bool Holds(int index) {
    lua_rawgeti(lua_, -1, index);
    const bool holds = !lua_isnil(lua_, -1);
    lua_pop(lua_, 1);
    return holds;
  }
  // Pushes the field if it is of this type.
  bool Has(std::string_view name, int type) {
    if (PushField(lua_, name) == type) return true;
    lua_pop(lua_, 1);
    return false;
  }
  // False: no field says what it is.
  bool Named(int depth) {
    if (Has("err", LUA_TSTRING)) {
      const std::string_view text = lua_tostring(lua_, -1);
      reply_->Error(text.substr(0, text.find_last_not_of("\r\n") + 1));
    } else if (Has("ok", LUA_TSTRING)) {
      reply_->Status(OneLine(lua_tostring(lua_, -1)));
    } else if (Has("double", LUA_TNUMBER)) {
      reply_->Double(lua_tonumber(lua_, -1));
    } else if (Has("big_number", LUA_TSTRING)) {
      const std::string digits = OneLine(ToText(lua_, -1));
      reply_->resp() == 2 ? reply_->Bulk(digits) : reply_->Raw("(" + digits + "\r\n");
    } else {
      return Verbatim() || Collection("map", depth) || Collection("set", depth);
    }
    return true;
  }
  bool Verbatim() {
    const int top = lua_gettop(lua_);
    if (Has("verbatim_string", LUA_TTABLE) && Has("format", LUA_TSTRING)) {
      std::string format = lua_tostring(lua_, -1);
      format.resize(3, ' ');
      lua_pop(lua_, 1);
      if (Has("string", LUA_TSTRING)) {
        reply_->Verbatim(format, ToText(lua_, -1));
        return true;
      }
    }
    lua_settop(lua_, top);
    return false;
  }
  bool Collection(std::string_view kind, int depth) {
    if (!Has(kind, LUA_TTABLE)) return false;
    const bool map = kind == "map";
    size_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) ++count;
    map ? reply_->Map(count) : reply_->Set(count);
    for (lua_pushnil(lua_); count > 0 && !too_large() && lua_next(lua_, -2) != 0; --count) {
      lua_pushvalue(lua_, -2);
      Value(depth);
      map ? Value(depth) : lua_pop(lua_, 1);
    }
    // The collector has taken them from a weak table since they were counted.
    for (count *= map ? 2 : 1; count > 0 && !too_large(); --count) reply_->Null();
    return true;
  }

  lua_State* const lua_;
  const int script_resp_;
  const size_t end_;  // of the reply's buffer, at most
  ReplyWriter* const reply_;
};

}  // namespace

void PushError(lua_State* lua, std::string_view text) {
  Push(lua, text);
  Wrap(lua, "err");
}

void PushReply(lua_State* lua, std::string_view* resp) {
  const char type = resp->front();
  const std::string_view line = resp->substr(1, resp->find('\r') - 1);
  resp->remove_prefix(line.size() + 3);
  switch (type) {
    case ':':
      return lua_pushnumber(lua, static_cast<double>(IntegerOf(line)));
    case '$':
    case '=':
      return line == "-1" ? lua_pushboolean(lua, 0) : PushString(lua, type, IntegerOf(line), resp);
    case '*':
    case '%':
    case '~':
      return line == "-1" ? lua_pushboolean(lua, 0) : PushAggregate(lua, type, static_cast<int>(IntegerOf(line)), resp);
    case '+':
      Push(lua, line);
      return Wrap(lua, "ok");
    case '-':
      return PushError(lua, line);
    case '#':
      return lua_pushboolean(lua, line == "t" ? 1 : 0);
    case ',':
      lua_pushnumber(lua, std::strtod(line.data(), nullptr));
      return Wrap(lua, "double");
    case '(':
      Push(lua, line);
      return Wrap(lua, "big_number");
    default:
      return lua_pushnil(lua);
  }
}

void WriteValue(lua_State* lua, int script_resp, size_t max_bytes, ReplyWriter* reply) {
  const size_t start = reply->buffer()->size();
  ValueWriter writer(lua, script_resp, start + max_bytes, reply);
  writer.Value(0);
  if (!writer.too_large()) return;
  reply->buffer()->Truncate(start);
  reply->Error("ERR the script has run, but its reply is larger than script-memory-limit");
}

}  // namespace skein::node::lua
