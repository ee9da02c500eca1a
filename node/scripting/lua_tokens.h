// Splits Lua 5.1 source into tokens, for inspecting a script that has compiled. Thread-safe.
#ifndef SKEIN_NODE_SCRIPTING_LUA_TOKENS_H_
#define SKEIN_NODE_SCRIPTING_LUA_TOKENS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::node {

struct LuaToken {
  enum class Kind : uint8_t { kEnd, kName, kKeyword, kNumber, kString, kSymbol };

  // Whether it is this name, keyword or symbol.
  bool Is(std::string_view word) const { return kind != Kind::kString && text == word; }
  bool opens() const { return Is("(") || Is("[") || Is("{"); }
  bool closes() const { return Is(")") || Is("]") || Is("}"); }

  Kind kind = Kind::kEnd;
  std::string_view text = {};  // A string has its delimiters and escapes.
  size_t partner = 0;          // the index of the matching bracket
};

// The tokens refer to `source`. The first and the last are of kind kEnd, and comments are left out. Returns nothing if
// the source exceeds 256 KiB, if a string, comment or bracket is not closed, or if there is a NUL byte outside of
// strings and comments.
std::optional<std::vector<LuaToken>> TokenizeLua(std::string_view source);

// Whether the token at `i` is a name, and not that of a field or method.
bool IsLuaVariable(std::span<const LuaToken> tokens, size_t i);
// For the "=" at `i`, reports the variable that each target begins with: "a" and "b" in "a, b.c[d] = ...".
void ForEachAssignedVariable(std::span<const LuaToken> tokens, size_t i,
                             absl::FunctionRef<void(std::string_view)> report);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_LUA_TOKENS_H_
