#include "node/scripting/declared_keys.h"

#include <initializer_list>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

const CommandSpec* FindTestCommand(Args argv) {
  static constexpr KeySpec kFirst[] = {{}}, kSecond[] = {{.index = 2}};
  static constexpr KeySpec kAll[] = {{.last_key = -1}}, kPairs[] = {{.last_key = -1, .step = 2}};
  static constexpr KeySpec kTwo[] = {{}, {.index = 2}}, kCounted[] = {{.by_keynum = true, .first_key = 1}};
  static constexpr KeySpec kPatterns[] = {{}, {.unknown = true}}, kStreams[] = {{.keyword = "STREAMS"}};
  static const auto make = [](const char* name, Scope scope, std::span<const KeySpec> keys) {
    CommandSpec spec{};
    spec.name = name;
    spec.scope = scope;
    spec.keys = keys;
    return spec;
  };
  static const CommandSpec kSpecs[] = {make("incr", Scope::kShard, kFirst),    make("bitop", Scope::kShard, kSecond),
                                       make("time", Scope::kSession, {}),      make("select", Scope::kSession, {}),
                                       make("del", Scope::kShard, kAll),       make("mset", Scope::kShard, kPairs),
                                       make("lmove", Scope::kShard, kTwo),     make("zunion", Scope::kShard, kCounted),
                                       make("sort", Scope::kShard, kPatterns), make("xread", Scope::kShard, kStreams),
                                       make("lolwut", Scope::kSession, {}),    make("dbsize", Scope::kAllShards, {})};
  for (const CommandSpec& spec : kSpecs) {
    if (IsWord(argv[0], spec.name)) return &spec;
  }
  return nullptr;
}

bool KeepsToKeys(std::string_view source) { return ProveScript(source, FindTestCommand).keeps_to_keys; }

void ExpectReach(ScriptReach reach, std::initializer_list<std::string_view> sources) {
  for (const std::string_view source : sources) EXPECT_EQ(ProveScript(source, FindTestCommand).reach, reach) << source;
}

TEST(DeclaredKeys, CommonScriptsAreProven) {
  for (const char* const source : {
           "return 1",
           "local n = redis.call('INCR', KEYS[1]) if n == 1 then server.pcall(\"incr\", KEYS[2], ARGV[1]) end return n",
           "for i = 1, #KEYS do redis.call('incr', KEYS[i]) end",
           "local key = KEYS[1]\nlocal now = redis.call('TIME')\nreturn redis.call('incr', key, now[1])",
           "local a, b = KEYS[1], KEYS[2]; redis.call('incr', a) redis.call('incr', b)",
           "local key = KEYS[1] t = {} t[key] = 1 t.key = 2 return redis.call('incr', key)",
           "-- redis.call('dbsize')\n--[==[ KEYS = _G ]] ]==] return 'redis.call(x) \\' _G' .. [[ KEYS ]]",
           "redis.log(redis.LOG_WARNING, KEYS[1] .. ':x') return redis.error_reply('no')",
       }) {
    EXPECT_TRUE(KeepsToKeys(source)) << source;
  }
}

TEST(DeclaredKeys, OtherCallsAreNot) {
  for (const char* const source : {"redis.call('incr', 'other')",
                                   "redis.call('incr', ARGV[1])",
                                   "redis.call('incr', KEYS[1] .. ':x')",
                                   "redis.call('incr', KEYS[9] or 'other')",
                                   "redis.call('incr', KEYS[1]:lower())",
                                   "redis.call('incr')",
                                   "redis.call('bitop', KEYS[1], 'other')",
                                   "redis.call('dbsize')",
                                   "redis.call('select', 1)",
                                   "redis.call('unknown', KEYS[1])",
                                   "redis.call('incr' .. 'by', KEYS[1])",
                                   "redis.call(ARGV[1], KEYS[1])",
                                   "redis.call'dbsize'",
                                   "redis.call(unpack(ARGV))",
                                   "pcall(redis.call, 'dbsize')",
                                   "local r = redis",
                                   "redis['call']('dbsize')",
                                   "redis --[[ ]] . pcall('dbsize')",
                                   "x = 'a' ..redis.call('dbsize')",
                                   "_G.redis.call('dbsize')",
                                   "loadstring(ARGV[1])()",
                                   "--\rredis.call('dbsize')",
                                   "'\\\\' redis.call('dbsize')",
                                   "return (",
                                   "return )",
                                   "return '",
                                   "return [[",
                                   "--[["}) {
    EXPECT_FALSE(KeepsToKeys(source)) << source;
  }
}

TEST(DeclaredKeys, KeysThatCanChangeAreNot) {
  const std::string start = "local key = KEYS[1] ", call = " redis.call('incr', key) redis.call('incr', KEYS[1])";
  EXPECT_TRUE(KeepsToKeys(start + call));
  for (const char* const change :
       {"KEYS[1] = 'other'", "KEYS[1], t.a[f(1)] = 'other'", "x, KEYS[1], f'y'.z = 1, 'other'", "local KEYS = ARGV",
        "table.insert(KEYS, 1, 'other')", "KEYS.x = 1", "key = 'other'", "key, (t).x = 'other'", "x, key = f()",
        "local key", "local x, key = f()", "local key = 'other'", "for key = 1, 2 do", "for _, key in f() do",
        "function f(a, key)", "f = function(key)", "local function key()", "function key()"}) {
    EXPECT_FALSE(KeepsToKeys(absl::StrCat(start, change, call))) << change;
  }
  for (const char* const source :
       {"local key = KEYS[1] .. 'x' redis.call('incr', key)", "local key = KEYS[9] or 'x' redis.call('incr', key)",
        "local a, key = KEYS[1] redis.call('incr', key)", "local a, key = 'x', f(KEYS[1]) redis.call('incr', key)",
        "do local _VERSION = KEYS[1] end redis.call('incr', _VERSION)",
        "local self = KEYS[1] function t:f() redis.call('incr', self) end"}) {
    EXPECT_FALSE(KeepsToKeys(source)) << source;
  }
}

TEST(DeclaredKeys, AllKeysAreDeclared) {
  ExpectReach(ScriptReach::kDeclaredKeys,
              {
                  "return redis.call('time')",
                  "local rcall = redis.call rcall('incr', KEYS[1], unpack(ARGV))",
                  "redis.call('del', KEYS[1], unpack(KEYS, 2))",
                  "redis.call('mset', KEYS[1], f(1, 2), KEYS[2], ARGV[1])",
                  "redis.call('lmove', KEYS[1], KEYS[2], 'left', 'right')",
                  "redis.call('zunion', 2, KEYS[1], KEYS[2], 'withscores')",
                  "for _, k in ipairs(KEYS) do redis.call('incr', k) end for _, k in pairs(KEYS) do end",
              });
}

TEST(DeclaredKeys, OnlyFirstKeysAreDeclared) {
  ExpectReach(ScriptReach::kDeclaredFirstKeys, {
                                                   "redis.call('del', KEYS[1], 'other')",
                                                   "redis.call('del', unpack(KEYS), 'other')",
                                                   "redis.call('mset', KEYS[1], f())",
                                                   "redis.call('mset', KEYS[1], f'x')",
                                                   "redis.call('mset', KEYS[1], f{})",
                                                   "redis.call('mset', KEYS[1], ...)",
                                                   "redis.call('lmove', KEYS[1], unpack(ARGV))",
                                                   "redis.call('zunion', 2, KEYS[1], 'other')",
                                               });
}

TEST(DeclaredKeys, OnlyCommandsAreKnown) {
  ExpectReach(ScriptReach::kAnyKeys, {
                                         "local rcall = redis.call; rcall('incr', ARGV[1])",
                                         "redis.call('xread', KEYS[1], 'other', 0)",
                                         "redis.call('zunion', n, KEYS[1])",
                                         "redis.call('del', unpack(KEYS) .. 'x')",
                                         "redis.call('del', unpack(KEYS and ARGV))",
                                         "redis.call('bitop', function() return 1, KEYS[1], 2 end and 'not', 'other')",
                                         "local unpack = f redis.call('del', unpack(KEYS))",
                                         "t.unpack(KEYS) redis.call('incr', KEYS[1])",
                                         "local n = #KEYS ^ t redis.call('incr', KEYS[1])",
                                         "local _, t = ipairs(KEYS) t[1] = 'other' redis.call('incr', KEYS[1])",
                                         "local ipairs = f for _, k in ipairs(KEYS) do redis.call('incr', k) end",
                                         "for i, k in ipairs(KEYS) do redis.call('incr', i) end",
                                         "for _, k in ipairs(KEYS) do k = 'other' redis.call('incr', k) end",
                                     });
}

TEST(DeclaredKeys, NothingIsKnown) {
  ExpectReach(ScriptReach::kAnything, {
                                          "local rcall = redis.call rcall('dbsize')",
                                          "local rcall = redis.call pcall(rcall, 'dbsize')",
                                          "local rcall = redis.call local other = rcall",
                                          "local a, b = redis.call, redis.call return b",
                                          "local n = redis.call 'dbsize'",
                                          "return 1e5..redis.call('dbsize')",
                                          "return 1e+5..redis.call('dbsize')",
                                          "return 0x1..redis.call('dbsize')",
                                      });
}

TEST(DeclaredKeys, ANulByteCannotHideACall) {
  EXPECT_FALSE(KeepsToKeys(std::string("return 1") + '\0' + "--redis.call('dbsize')"));
}

TEST(DeclaredKeys, SomeCommandsOnlyKeepToTheStorageShard) {
  for (const char* const source : {"redis.call('sort', KEYS[1])", "redis.call('lolwut')"}) {
    ExpectReach(ScriptReach::kAnything, {source});
    EXPECT_TRUE(KeepsToKeys(source)) << source;
  }
}

TEST(DeclaredKeys, ALibraryDeclaresNoKeys) {
  EXPECT_EQ(ProveLibrary("local function f() redis.call('incr', KEYS[1]) end", FindTestCommand).reach,
            ScriptReach::kAnyKeys);
  EXPECT_EQ(ProveLibrary("local function f() redis.call('dbsize') end", FindTestCommand).reach, ScriptReach::kAnything);
}

TEST(DeclaredKeys, NoCommandOnAllKeysCanBeHidden) {
  for (const char* const source :
       {"redis.call('dbsize')", "redis['call']('db' .. 'size')", "local r = redis r.call(ARGV[1])",
        "loadstring(ARGV[1])()", "local call = redis.call call('DBSIZE')"}) {
    EXPECT_FALSE(ProveScript(source, FindTestCommand).only_keyed_commands) << source;
  }
  for (const char* const source : {"local call = redis.call call('incr', ARGV[1] .. 'keys')", "redis.call('xread')",
                                   "redis.call('select', 1) table.remove(KEYS)"}) {
    EXPECT_TRUE(ProveScript(source, FindTestCommand).only_keyed_commands) << source;
  }
}

}  // namespace
}  // namespace skein::node
