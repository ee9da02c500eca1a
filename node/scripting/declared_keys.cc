#include "node/scripting/declared_keys.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "node/scripting/lua_tokens.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

// With these, a script can reach KEYS or redis.call without naming them.
constexpr std::string_view kReflectiveNames[] = {"_G", "debug", "getfenv", "load", "loadstring", "setfenv"};
constexpr std::string_view kCommandsWithoutData[] = {"echo", "ping", "publish", "spublish", "time"};

// What the source says about the arguments of one call, including the command name.
struct CallArguments {
  struct Argument {
    std::string_view literal = {};  // the text of a plain string or number; otherwise empty
    bool declared = false;          // Each of its values is an element of KEYS, or nil, which makes the call fail.
  };

  int size() const { return static_cast<int>(list.size()); }
  bool IsDeclared(int position) const {
    return position < size() ? list[position].declared : open_ended && list.back().declared;
  }
  // The value of numkeys, or 0 if it is unknown or invalid. It is capped, since all positions after the list are alike.
  int KeyCount(const KeySpec& keys) const {
    const int position = keys.index + keys.keynum_index;
    int64_t count = 0;
    if (position >= size() || !ParseInt64(list[position].literal, &count)) return 0;
    return static_cast<int>(std::clamp<int64_t>(count, 0, size()));
  }
  bool DeclaresFirst(const KeySpec& keys) const {
    if (keys.keyword != nullptr || (keys.flags & KeySpec::kNotKey) != 0) return false;
    return keys.by_keynum ? KeyCount(keys) > 0 && IsDeclared(keys.index + keys.first_key) : IsDeclared(keys.index);
  }
  bool DeclaresAll(const KeySpec& keys) const {
    if (!DeclaresFirst(keys)) return false;
    int first = keys.index, last = first + keys.last_key, step = keys.step;
    if (keys.by_keynum) {
      first += keys.first_key;
      step = keys.keynum_step;
      last = first + (KeyCount(keys) - 1) * step;
    } else if (keys.last_key < 0) {
      last = size() + (open_ended ? step : keys.last_key);
    }
    for (int position = first; position <= last; position += step) {
      if (!IsDeclared(position)) return false;
    }
    return true;
  }

  std::vector<Argument> list;
  bool open_ended = false;  // The last argument can stand for any number of values.
};

ScriptProof ProveCall(const CallArguments& call, absl::FunctionRef<const CommandSpec*(Args)> lookup) {
  if (call.list.empty() || call.list[0].literal.empty()) return {};
  const std::string_view words[] = {call.list[0].literal, call.size() > 1 ? call.list[1].literal : ""};
  const CommandSpec* const spec = lookup({words, words[1].empty() ? 1U : 2U});
  if (spec == nullptr || !spec->subcommands.empty()) return {};
  const std::string_view name = spec->name;
  ScriptProof proof{.only_keyed_commands = spec->scope == Scope::kSession || !spec->keys.empty(),
                    .one_database = name != "move" && (name != "copy" || (call.size() <= 4 && !call.open_ended))};
  if (spec->scope == Scope::kSession && spec->parent == nullptr) {
    if (std::ranges::count(kCommandsWithoutData, name) != 0) proof.reach = ScriptReach::kDeclaredKeys;
    // In a whole database, the same key has another slot.
    proof.keeps_to_keys = name != "select";
    return proof;
  }
  proof.keeps_to_keys = !spec->keys.empty() && call.DeclaresFirst(spec->keys.front());
  if (!UsesOnlyItsKeys(*spec)) return proof;
  const bool all = std::ranges::all_of(spec->keys, [&](const KeySpec& keys) { return call.DeclaresAll(keys); });
  proof.reach = all                   ? ScriptReach::kDeclaredKeys
                : proof.keeps_to_keys ? ScriptReach::kDeclaredFirstKeys
                                      : ScriptReach::kAnyKeys;
  return proof;
}

// The proof ignores scopes: a name counts as a key only if every value that the source gives it is one. It relies on
// the sandbox, whose globals are read-only, so that one script or library cannot pass code to another.
class DeclaredKeysProof {
 public:
  explicit DeclaredKeysProof(std::vector<LuaToken> tokens) : tokens_(std::move(tokens)) {
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (at(i).Is("=")) ForEachAssignedVariable(tokens_, i, [this](std::string_view name) { ++bindings_[name]; });
      if (at(i).Is("for")) NoteLoop(i);
      if (at(i).Is("function")) NoteFunction(i);
      if (at(i).Is("local")) NoteLocals(i);
      if (DeclaresAlias(i)) aliases_.insert(at(i + 1).text);
    }
  }

  ScriptProof Prove(absl::FunctionRef<const CommandSpec*(Args)> lookup) const {
    ScriptProof proof{ScriptReach::kDeclaredKeys, true, true, true};
    const auto limit_to = [&proof](ScriptProof part) {
      proof = {std::max(proof.reach, part.reach), proof.keeps_to_keys && part.keeps_to_keys,
               proof.only_keyed_commands && part.only_keyed_commands, proof.one_database && part.one_database};
    };
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (!IsVariable(i)) continue;
      if (std::ranges::count(kReflectiveNames, at(i).text) != 0 || (IsApi(i) && !at(i + 1).Is("."))) return {};
      if (at(i).Is("KEYS") && !OnlyReadsKeys(i)) limit_to({ScriptReach::kAnyKeys, false, true, true});
      if (IsCallFunction(i) && !DeclaresAlias(i - 3)) limit_to(ProveCall(ArgumentsAt(i + 3), lookup));
      if (aliases_.contains(at(i).text) && !DeclaresAlias(i - 1)) limit_to(ProveCall(ArgumentsAt(i + 1), lookup));
    }
    return proof;
  }

 private:
  using Kind = LuaToken::Kind;

  const LuaToken& at(size_t i) const { return tokens_[std::min(i, tokens_.size() - 1)]; }
  bool IsVariable(size_t i) const { return IsLuaVariable(tokens_, i); }
  // Returns the index after KEYS[...] if that begins at `i`, and otherwise 0.
  size_t AfterElementOfKeys(size_t i) const {
    return at(i).Is("KEYS") && at(i + 1).Is("[") ? at(i + 1).partner + 1 : 0;
  }

  // Whether the token cannot continue the expression before it.
  bool EndsValue(size_t i) const {
    return at(i).kind == Kind::kName || at(i).Is(",") || at(i).Is(";") ||
           (at(i).kind == Kind::kKeyword && !at(i).Is("and") && !at(i).Is("or"));
  }
  bool IsApi(size_t i) const { return at(i).Is("redis") || at(i).Is("server"); }
  bool IsCallFunction(size_t i) const {
    return IsApi(i) && at(i + 1).Is(".") && (at(i + 2).Is("call") || at(i + 2).Is("pcall"));
  }
  // Matches "local name = redis.call".
  bool DeclaresAlias(size_t i) const {
    return at(i).Is("local") && at(i + 2).Is("=") && IsCallFunction(i + 3) && EndsValue(i + 6);
  }
  // Matches a call of the global `function` whose first argument is KEYS.
  bool PassesKeysTo(std::string_view function, size_t i) const {
    return IsVariable(i) && at(i).Is(function) && !bindings_.contains(function) && at(i + 1).Is("(") &&
           at(i + 2).Is("KEYS") && (at(i + 3).Is(")") || at(i + 3).Is(","));
  }
  // Matches "in ipairs(KEYS) do". Anywhere else, the script would get the table back from ipairs.
  bool IteratesOverKeys(size_t i) const {
    return at(i).Is("in") && (PassesKeysTo("ipairs", i + 1) || PassesKeysTo("pairs", i + 1)) && at(i + 5).Is("do");
  }
  // Whatever gets the table itself could change it. That includes the metamethod in "#KEYS ^ x".
  bool OnlyReadsKeys(size_t i) const {
    return !bindings_.contains("KEYS") && (at(i + 1).Is("[") || (at(i - 1).Is("#") && !at(i + 1).Is("^")) ||
                                           PassesKeysTo("unpack", i - 2) || IteratesOverKeys(i - 3));
  }

  // Notes the names of a list, unless they are the targets of an assignment. Returns the index after the list.
  size_t NoteNameList(size_t first) {
    size_t end = first;
    while (at(end).kind == Kind::kName && at(++end).Is(",")) ++end;
    for (size_t i = first; i < end && !at(end).Is("="); i += 2) ++bindings_[at(i).text];
    return end;
  }

  void NoteLoop(size_t i) {
    if (NoteNameList(i + 1) == i + 4 && IteratesOverKeys(i + 4)) ++key_bindings_[at(i + 3).text];
  }

  void NoteFunction(size_t i) {
    if (at(i + 1).kind == Kind::kName) ++bindings_[at(i + 1).text];
    while (at(i).kind != Kind::kEnd && !at(i).Is("(")) ++i;
    if (at(i - 2).Is(":")) ++bindings_["self"];
    NoteNameList(i + 1);
    // Lua 5.1 gives a function with "..." the local variable "arg".
    if (at(at(i).partner - 1).Is("...")) ++bindings_["arg"];
  }

  void NoteLocals(size_t i) {
    const size_t end = NoteNameList(i + 1);
    for (size_t name = i + 1, before = end; name < end && at(before).Is(before == end ? "=" : ","); name += 2) {
      before = AfterElementOfKeys(before + 1);
      if (before == 0 || !EndsValue(before)) return;
      ++key_bindings_[at(name).text];
    }
  }

  bool IsKeyVariable(std::string_view name) const {
    const auto keys = key_bindings_.find(name), all = bindings_.find(name);
    // Outside its scope, the name would be that of a global. Only globals such as _VERSION are strings.
    return keys != key_bindings_.end() && all != bindings_.end() && keys->second == all->second && name[0] != '_';
  }

  CallArguments::Argument ArgumentBetween(size_t i, size_t end) const {
    if (end != i + 1) {
      return {.declared = AfterElementOfKeys(i) == end || (PassesKeysTo("unpack", i) && at(i + 1).partner + 1 == end)};
    }
    const std::string_view text = at(i).text;
    if (at(i).kind == Kind::kNumber && text.find_first_not_of("0123456789") == std::string_view::npos &&
        text[0] != '0') {
      return {.literal = text};
    }
    if (at(i).kind == Kind::kString && text.find_first_of("\\[") == std::string_view::npos) {
      return {.literal = text.substr(1, text.size() - 2)};
    }
    return {.declared = IsKeyVariable(text)};
  }

  // Returns no arguments unless a list in parentheses begins at `open`.
  CallArguments ArgumentsAt(size_t open) const {
    CallArguments call;
    if (!at(open).Is("(")) return call;
    const size_t close = at(open).partner;
    for (size_t i = open + 1, end = i; i < close; i = ++end) {
      while (end < close && !at(end).Is(",")) {
        // The commas in the body of a function do not separate arguments, so the rest of the list is unknown.
        if (at(end).Is("function")) {
          call.list.emplace_back();
          call.open_ended = true;
          return call;
        }
        end = (at(end).opens() ? at(end).partner : end) + 1;
      }
      call.list.push_back(ArgumentBetween(i, end));
      const LuaToken& last = at(end - 1);
      call.open_ended = last.Is("...") || last.Is(")") || last.Is("}") || (last.kind == Kind::kString && end > i + 1);
    }
    return call;
  }

  const std::vector<LuaToken> tokens_;
  std::map<std::string_view, int> bindings_;      // how often a variable is declared, assigned or changed
  std::map<std::string_view, int> key_bindings_;  // how many of those give it an element of KEYS
  std::set<std::string_view> aliases_;            // names that stand for redis.call or redis.pcall somewhere
};

}  // namespace

ScriptProof ProveScript(std::string_view source, absl::FunctionRef<const CommandSpec*(Args)> lookup) {
  std::optional<std::vector<LuaToken>> tokens = TokenizeLua(source);
  return tokens.has_value() ? DeclaredKeysProof(*std::move(tokens)).Prove(lookup) : ScriptProof{};
}

ScriptProof ProveLibrary(std::string_view source, absl::FunctionRef<const CommandSpec*(Args)> lookup) {
  ScriptProof proof = ProveScript(source, lookup);
  proof.reach = std::max(proof.reach, ScriptReach::kAnyKeys);
  proof.keeps_to_keys = false;
  return proof;
}

}  // namespace skein::node
