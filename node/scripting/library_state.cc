#include "node/scripting/library_state.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/scripting/lua_tokens.h"
#include "node/scripting/read_only.h"

namespace skein::node::lua {
namespace {

// How many levels of tables a variable holds: 0 for a number, 1 for a list of strings, and so on.
struct TableLevels {
  int all = 0;
  std::map<std::string, int, std::less<>> of_fields;  // only the fields that are tables
};
using Upvalues = std::map<std::string, TableLevels, std::less<>>;

// Visits everything that the functions in a list can reach.
class UpvalueWalk {
 public:
  // The list is on top of the stack, and becomes the queue of the walk.
  explicit UpvalueWalk(lua_State* lua) : lua_(lua), queue_(lua_gettop(lua)), queued_(lua_objlen(lua, -1)) {}

  // Returns nothing if it finds a value that can change without the source showing it, such as an iterator.
  std::optional<Upvalues> Run() {
    Upvalues upvalues;
    for (size_t next = 1; next <= queued_ && !opaque_; ++next) {
      lua_rawgeti(lua_, queue_, static_cast<int>(next));
      for (int i = 1; const char* const name = lua_getupvalue(lua_, -1, i); ++i) {
        opaque_ = opaque_ || lua_iscfunction(lua_, -2) != 0;
        Note(&upvalues[name]);
        lua_pop(lua_, 1);
      }
      lua_pop(lua_, 1);
    }
    return opaque_ ? std::nullopt : std::optional(std::move(upvalues));
  }

 private:
  static constexpr int kMaxLevels = 32;

  // These two are for the value on top of the stack. Several variables can have the same name.
  void Note(TableLevels* variable) {
    const int levels = Visit(0);
    variable->all = std::max(variable->all, levels);
    if (levels < 2 || opaque_ || !noted_.emplace(variable, lua_topointer(lua_, -1)).second) return;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      if (lua_type(lua_, -2) != LUA_TSTRING || !lua_istable(lua_, -1)) continue;
      int& of_field = variable->of_fields[std::string(ToText(lua_, -2))];
      of_field = std::max(of_field, Visit(1));
    }
  }

  // Returns its levels of tables. A table that contains itself exceeds kMaxLevels.
  int Visit(int depth) {
    const void* const identity = lua_topointer(lua_, -1);
    if (identity == nullptr || opaque_) return 0;
    if (const auto known = levels_.find(identity); known != levels_.end()) return known->second;
    if (lua_checkstack(lua_, 8) == 0 || depth == kMaxLevels) return GiveUp();
    if (lua_isfunction(lua_, -1)) {
      lua_pushvalue(lua_, -1);
      lua_rawseti(lua_, queue_, static_cast<int>(++queued_));
      return levels_[identity] = 0;
    }
    if (IsView(lua_, -1)) return 0;
    if (!lua_istable(lua_, -1)) return GiveUp();
    if (lua_getmetatable(lua_, -1) != 0) {
      lua_pop(lua_, 1);
      return GiveUp();
    }
    int below = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      below = std::max(below, Visit(depth + 1));
      lua_pop(lua_, 1);
      below = std::max(below, Visit(depth + 1));  // `pairs` returns the key too
    }
    return levels_[identity] = below + 1;
  }

  int GiveUp() {
    opaque_ = true;
    return 0;
  }

  lua_State* const lua_;
  const int queue_;
  size_t queued_;
  std::unordered_map<const void*, int> levels_;
  std::set<std::pair<const TableLevels*, const void*>> noted_;
  bool opaque_ = false;
};

// Searches the function bodies of a source for a change to an upvalue, or for a use of its tables that could lead to
// one.
class UpvalueUses {
 public:
  UpvalueUses(std::vector<LuaToken> tokens, Upvalues upvalues)
      : tokens_(std::move(tokens)), upvalues_(std::move(upvalues)) {
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (IsLuaVariable(tokens_, i) && (!at(i + 1).Is("(") || at(i - 1).Is("function"))) rebound_.insert(at(i).text);
    }
  }

  bool MayChange() const {
    std::vector<std::string_view> open = {""};  // the blocks and brackets around the token
    size_t bodies = 0;
    bool changes = false;
    const auto assign = [&](std::string_view name) { changes = changes || (bodies != 0 && upvalues_.contains(name)); };
    for (size_t i = 1; i < tokens_.size() && !changes; ++i) {
      const LuaToken& token = at(i);
      if (token.Is("function")) {
        if (!at(i - 1).Is("local") && at(i + 1).kind == LuaToken::Kind::kName) assign(at(i + 1).text);
        while (i < tokens_.size() && !at(i).Is(")")) ++i;
        open.push_back(token.text);
        ++bodies;
      } else if (token.opens() || token.Is("if") || token.Is("do") || token.Is("repeat")) {
        open.push_back(token.text);
      } else if (token.closes() || token.Is("end") || token.Is("until")) {
        if (open.size() == 1) return true;
        bodies -= open.back() == "function" ? 1 : 0;
        open.pop_back();
      } else if (token.Is("local") || token.Is("for")) {
        i = EndOfDeclaration(i);
      } else if (token.Is("=")) {
        if (open.back() != "{") ForEachAssignedVariable(tokens_, i, assign);
      } else if (bodies != 0 && IsLuaVariable(tokens_, i) && !at(i + 1).Is("=")) {
        changes = ExposesTable(i);
      }
    }
    return changes;
  }

 private:
  const LuaToken& at(size_t i) const { return tokens_[std::min(i, tokens_.size() - 1)]; }
  bool IsGlobal(size_t i, std::string_view name) const {
    return IsLuaVariable(tokens_, i) && at(i).Is(name) && !rebound_.contains(name);
  }

  // The last token of "local a, b =", "for i =" or "for k, v", which begins at `i`.
  size_t EndOfDeclaration(size_t i) const {
    if (at(i + 1).kind != LuaToken::Kind::kName) return i;
    for (++i; at(i + 1).Is(",");) i += 2;
    return at(i + 1).Is("=") ? i + 1 : i;
  }

  // Whether the expression that begins with the variable at `i` can pass a table of an upvalue on.
  bool ExposesTable(size_t i) const {
    const auto upvalue = upvalues_.find(at(i).text);
    if (upvalue == upvalues_.end()) return false;
    int levels = upvalue->second.all;
    size_t end = i + 1;
    if (at(end).Is(".")) {
      const auto field = upvalue->second.of_fields.find(at(end + 1).text);
      levels = field == upvalue->second.of_fields.end() ? 0 : field->second;
      end += 2;
    }
    for (; levels != 0 && (at(end).Is(".") || at(end).Is("[")); --levels)
      end = at(end).Is(".") ? end + 2 : at(end).partner + 1;
    // A method, or the metamethod in "#t ^ x", would get the table itself.
    if (levels == 0 || (at(i - 1).Is("#") && !at(end).Is(":") && !at(end).Is("^"))) return false;
    if (levels != 1 || !at(i - 1).Is("(") || !at(end).Is(")")) return true;
    // Anywhere but in the head of a loop, the caller would get the table back from `pairs`.
    const bool iterates =
        at(i - 3).Is("in") && at(end + 1).Is("do") && (IsGlobal(i - 2, "pairs") || IsGlobal(i - 2, "ipairs"));
    return !iterates && !IsGlobal(i - 2, "unpack");
  }

  const std::vector<LuaToken> tokens_;
  const Upvalues upvalues_;
  std::set<std::string_view> rebound_;  // names that are not only called, and so may not be the globals
};

}  // namespace

bool MayKeepState(lua_State* lua, std::string_view source) {
  std::optional<Upvalues> upvalues = UpvalueWalk(lua).Run();
  if (!upvalues.has_value()) return true;
  if (upvalues->empty()) return false;
  std::optional<std::vector<LuaToken>> tokens = TokenizeLua(source);
  return !tokens.has_value() || UpvalueUses(*std::move(tokens), *std::move(upvalues)).MayChange();
}

}  // namespace skein::node::lua
