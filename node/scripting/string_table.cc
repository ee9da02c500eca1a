#include "node/scripting/string_table.h"

#include <array>
#include <climits>
#include <cstring>
#include <new>

#include "glog/logging.h"

namespace skein::node::lua {

// Debian does not ship Lua's internal headers. The structs in this file describe the leading fields of TString,
// global_State and lua_State in 5.1.5, the final release of Lua 5.1.
static_assert(std::string_view(LUA_RELEASE) == "Lua 5.1.5");

// Followed by the bytes and a terminating zero.
struct InternedString {
  InternedString* next;
  uint8_t type;
  uint8_t color;
  uint8_t keyword;
  uint32_t hash;
  size_t size;
};

// Internal functions of Lua's C++ build, by their mangled names.
void* LuaReallocate(lua_State* lua, void* block, size_t from, size_t to) asm("_Z13luaM_realloc_P9lua_StatePvmm");
void LuaResizeStringTable(lua_State* lua, int buckets) asm("_Z11luaS_resizeP9lua_Statei");
InternedString* LuaIntern(lua_State* lua, const char* data, size_t size) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
// Lua calls this one instead.
InternedString* Intern(lua_State* lua, const char* data, size_t size) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");

namespace {

constexpr size_t kLongestFullyHashed = 31;
// The collector alternates between two whites. An object of the previous white is garbage that is not yet freed.
constexpr uint8_t kWhites = 0b11;

struct GlobalLayout {
  InternedString** buckets;
  uint32_t string_count;
  int bucket_count;  // a power of two
  lua_Alloc allocator;
  void* allocator_context;
  uint8_t current_white;
};

struct ThreadLayout {
  std::array<void*, 4> unused;
  GlobalLayout* global;
};

GlobalLayout& GlobalOf(lua_State* lua) { return *reinterpret_cast<ThreadLayout*>(lua)->global; }

char* CharactersOf(InternedString* string) { return reinterpret_cast<char*>(string + 1); }

// Lua's hash function applied to all bytes, as in Redis. It determines the order of `pairs` and of JSON objects.
uint32_t HashAllBytes(const char* data, size_t size) {
  auto hash = static_cast<uint32_t>(size);
  while (size > 0) hash ^= (hash << 5) + (hash >> 2) + static_cast<uint8_t>(data[--size]);
  return hash;
}

}  // namespace

InternedString* Intern(lua_State* lua, const char* data, size_t size) {
  if (size <= kLongestFullyHashed) return LuaIntern(lua, data, size);
  GlobalLayout& global = GlobalOf(lua);
  const uint32_t hash = HashAllBytes(data, size);
  const auto white = static_cast<uint8_t>(global.current_white & kWhites);
  const auto buckets = static_cast<uint32_t>(global.bucket_count);
  InternedString*& head = global.buckets[hash & (buckets - 1)];
  for (InternedString* string = head; string != nullptr; string = string->next) {
    if (string->hash != hash || string->size != size || std::memcmp(CharactersOf(string), data, size) != 0) continue;
    const bool garbage = (string->color & (white ^ kWhites)) != 0;
    if (garbage) string->color ^= kWhites;
    return string;
  }
  // Throws at the memory limit. It never runs the collector, so `head` stays valid.
  void* const block = LuaReallocate(lua, nullptr, 0, sizeof(InternedString) + size + 1);
  auto* const string = new (block)
      InternedString{.next = head, .type = LUA_TSTRING, .color = white, .keyword = 0, .hash = hash, .size = size};
  std::memcpy(CharactersOf(string), data, size);
  CharactersOf(string)[size] = '\0';
  head = string;
  if (++global.string_count > buckets && buckets < INT_MAX / 2) LuaResizeStringTable(lua, global.bucket_count * 2);
  return string;
}

void CheckStringTable(lua_State* lua) {
  constexpr std::string_view kAdvice = "unsupported Lua library: build with Debian's liblua5.1-0-dev";
  const GlobalLayout& global = GlobalOf(lua);
  void* context = nullptr;
  CHECK(lua_getallocf(lua, &context) == global.allocator && context == global.allocator_context) << kAdvice;
  // The library creates the first string, Intern the second.
  for (const std::string_view text : {kAdvice.substr(0, kLongestFullyHashed), kAdvice}) {
    const uint32_t count = global.string_count;
    Push(lua, text);
    const InternedString& string = *(reinterpret_cast<const InternedString*>(lua_tostring(lua, -1)) - 1);
    CHECK(string.type == LUA_TSTRING && string.color == (global.current_white & kWhites) &&
          string.size == text.size() && string.hash == HashAllBytes(text.data(), text.size()) &&
          global.string_count == count + 1)
        << kAdvice;
    lua_pop(lua, 1);
  }
}

}  // namespace skein::node::lua
