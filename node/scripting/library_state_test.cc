#include <memory>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "node/scripting/function_cache.h"

namespace skein::node {
namespace {

// Whether a library that consists of `setup` and a function with this body counts as keeping state.
bool KeepsState(const std::string& setup, const std::string& body) {
  LibrarySources sources;
  sources.Set({{"l", std::make_shared<std::string>("#!lua name=l\n" + setup +
                                                   "\nredis.register_function('f', function(keys, args)\n" + body +
                                                   "\nend)")}});
  FunctionCache cache(&sources, [](Args) { return nullptr; });
  cache.Update();
  const Routine* const function = cache.Find("f");
  EXPECT_NE(function, nullptr) << setup << body;
  return function != nullptr && function->keeps_state;
}

constexpr char kValues[] =
    "local n, list = 0, {1, 2} local config = {limit = 5, names = {'a'}} local function get() return n end";

TEST(LibraryState, ConstantsAndHelpersAreNotState) {
  for (const char* const body : {
           "local sum = 0 for i = 1, #args do sum = sum + args[i] end return sum",
           "local r = {n = n, get()} r[#r + 1] = n r.n = 1 table.insert(r, n) return r",
           "local n = n + 1 for n = 1, 2 do end return n == get()",
           "return {list[1], #list, #config.names, config.limit, config.names[1]:upper(), config[args[1]][1]}",
           "for _, x in ipairs(list) do end for k in pairs(config.names) do end return unpack(list)",
           "local t = {} t[list[1]], t.list = n, {list = 1} repeat if n then break end until n",
       }) {
    EXPECT_FALSE(KeepsState(kValues, body)) << body;
  }
  EXPECT_FALSE(KeepsState("local M = {} function M.add(a) return a + 1 end M.limit = 3", "return M.add(M.limit)"));
  EXPECT_FALSE(KeepsState("local log, api = redis.log, redis local n = 1 n = n + 1", "log(api.LOG_DEBUG, n)"));
  EXPECT_FALSE(KeepsState("local function down(i) return i == 0 or down(i - 1) end", "return down(3)"));
}

TEST(LibraryState, EveryAssignmentIsFound) {
  for (const char* const body : {
           "n = 1",
           "local a a, n = 1, 2",
           "local a = {} n, a[1], a.b = 1, 2, 3",
           "local a = 1 n = a",
           "local a; n = a",
           "function get() end",
           "function config.added() end",
           "list[1] = 2",
           "config.limit = 2",
           "config.names[1], args[1] = 1, 2",
           "return {function() n = 1 end}",
           "for i = 1, 2 do if i then while i do repeat n = i until i end end end",
           "if args[1] then end do end n = 1",
       }) {
    EXPECT_TRUE(KeepsState(kValues, body)) << body;
  }
}

TEST(LibraryState, ATableThatIsPassedOnCanChange) {
  for (const char* const body : {
           "table.insert(list, 1)",
           "local alias = list alias[1] = 0",
           "(list)[1] = 0",
           "local names = config.names names[1] = 0",
           "rawset(config[args[1]], 1, 0)",
           "for _, value in pairs(config) do value[1] = 0 end",
           "local _, t = ipairs(list) t[1] = 0",
           "local unpack = table.remove unpack(list)",
           "local function ipairs(t) t[1] = 0 return next, {} end for _ in ipairs(list) do end",
           "return #list ^ setmetatable({}, {__pow = table.remove})",
           "local holder = {list} holder[1][1] = 0",
       }) {
    EXPECT_TRUE(KeepsState(kValues, body)) << body;
  }
}

TEST(LibraryState, StateIsFoundWhereverItIsKept) {
  const std::pair<const char*, const char*> libraries[] = {
      {"local function make() local i = 0 return function() i = i + 1 end end local up = make()", "up()"},
      {"local M = {} do local i = 0 function M.up() i = i + 1 end end", "M.up()"},
      {"local M = {i = 0} function M:up() self.i = self.i + 1 return '' end", "return #M:up()"},
      {"local i = 0 local set = {[function() i = i + 1 end] = 1}", "for up in pairs(set) do up() end"},
      {"local set = {[{}] = 1}", "for t in pairs(set) do t[1] = 1 end"},
      {"local ring = {} ring.next = ring", "local t = ring.next.next.next t.i = 1"},
      {"local letters = ('abc'):gmatch('.')", "return letters()"},
  };
  for (const auto& [setup, body] : libraries) EXPECT_TRUE(KeepsState(setup, body)) << setup;
  EXPECT_TRUE(KeepsState("local n = 0 --" + std::string(300'000, ' '), "n = 1"));
}

}  // namespace
}  // namespace skein::node
