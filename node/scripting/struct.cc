// struct: numbers and strings as the fields of a C structure.
// Source: the Redis documentation, "Redis Lua API reference"; what redis-server 7.0.15 answers.
#include <algorithm>
#include <bit>
#include <climits>
#include <optional>
#include <string>

#include "node/scripting/codecs.h"

namespace skein::node::lua {
namespace {

constexpr int kMaxIntegerSize = 32;
constexpr int kNativeAlignment = 8;

struct Field {
  enum Kind : uint8_t { kSigned, kUnsigned, kFloat, kPadding, kChars, kZeroEnded };
  Kind kind;
  size_t size;  // 0 with kChars and kZeroEnded: it depends on the value
};

// Reads the format, which is the first argument.
class Format {
 public:
  explicit Format(lua_State* lua) : lua_(lua), at_(luaL_checkstring(lua, 1)) {}

  std::optional<Field> Next() {
    while (*at_ != '\0') {
      const char option = *at_++;
      const Field::Kind integer = option >= 'a' ? Field::kSigned : Field::kUnsigned;
      switch (option) {
        case 'b':
        case 'B':
          return Field{integer, 1};
        case 'h':
        case 'H':
          return Field{integer, 2};
        case 'l':
        case 'L':
        case 'T':
          return Field{integer, 8};
        case 'i':
        case 'I':
          return Field{integer, IntegerSize()};
        case 'f':
          return Field{Field::kFloat, 4};
        case 'd':
          return Field{Field::kFloat, 8};
        case 'x':
          return Field{Field::kPadding, 1};
        case 'c':
          return Field{Field::kChars, static_cast<size_t>(Count(1))};
        case 's':
          return Field{Field::kZeroEnded, 0};
        default:
          Set(option);
      }
    }
    return std::nullopt;
  }
  // Bytes before a field that would begin at `position`.
  size_t Gap(const Field& field, size_t position) const {
    if (field.size == 0 || field.kind == Field::kChars) return 0;
    const size_t unit = std::min<size_t>(field.size, alignment_);
    return (unit - (position & (unit - 1))) & (unit - 1);
  }
  void Write(uint64_t bits, size_t size, std::string* out) const {
    for (size_t i = 0; i < size; ++i) {
      const size_t place = big_endian_ ? size - 1 - i : i;
      out->push_back(static_cast<char>(place < 8 ? bits >> (8 * place) : 0));
    }
  }
  uint64_t Read(std::string_view bytes) const {
    uint64_t bits = 0;
    for (size_t i = 0; i < bytes.size(); ++i) {
      bits = bits << 8 | static_cast<uint8_t>(bytes[big_endian_ ? i : bytes.size() - 1 - i]);
    }
    return bits;
  }

 private:
  int Count(int otherwise) {
    const auto is_digit = [this] { return *at_ >= '0' && *at_ <= '9'; };
    if (!is_digit()) return otherwise;
    int64_t count = 0;
    while (is_digit()) {
      count = count * 10 + (*at_++ - '0');
      if (count > INT_MAX) luaL_error(lua_, "integral size overflow");
    }
    return static_cast<int>(count);
  }
  size_t IntegerSize() {
    const int size = Count(4);
    if (size > kMaxIntegerSize) luaL_error(lua_, "integral size %d is larger than limit of %d", size, kMaxIntegerSize);
    return size;
  }
  void Set(char option) {
    if (option == '<' || option == '>') {
      big_endian_ = option == '>';
    } else if (option == '!') {
      alignment_ = Count(kNativeAlignment);
      if (!std::has_single_bit<unsigned>(alignment_)) luaL_error(lua_, "alignment %d is not a power of 2", alignment_);
    } else if (option != ' ') {
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", option));
    }
  }

  lua_State* const lua_;
  const char* at_;
  bool big_endian_ = std::endian::native == std::endian::big;
  int alignment_ = 1;
};

// What does not fit comes out as in Redis on x86.
uint64_t Unsigned(double number) {
  if (number >= 0x1p63) return number < 0x1p64 ? static_cast<uint64_t>(number) : 0;
  return static_cast<uint64_t>(Truncate(number));
}

uint64_t BitsOf(const Field& field, double number) {
  if (field.kind == Field::kFloat) {
    return field.size == 4 ? std::bit_cast<uint32_t>(static_cast<float>(number)) : std::bit_cast<uint64_t>(number);
  }
  return Unsigned(number);
}

double NumberOf(const Field& field, uint64_t bits) {
  if (field.kind == Field::kFloat) {
    return field.size == 4 ? std::bit_cast<float>(static_cast<uint32_t>(bits)) : std::bit_cast<double>(bits);
  }
  if (field.kind == Field::kUnsigned || field.size == 0) return static_cast<double>(bits);
  const size_t unused = 64 - 8 * std::min<size_t>(field.size, 8);
  return static_cast<double>(static_cast<int64_t>(bits << unused) >> unused);
}

int PackStruct(lua_State* lua) {
  Format format(lua);
  lua_pushnil(lua);  // what the error calls an argument that is missing
  std::string out;
  int argument = 2;
  while (const std::optional<Field> field = format.Next()) {
    out.append(format.Gap(*field, out.size()), '\0');
    if (field->kind == Field::kPadding) {
      out.push_back('\0');
    } else if (field->kind == Field::kChars || field->kind == Field::kZeroEnded) {
      const std::string_view text = CheckText(lua, argument++);
      luaL_argcheck(lua, text.size() >= field->size, argument, "string too short");
      out.append(field->size == 0 ? text : text.substr(0, field->size));
      if (field->kind == Field::kZeroEnded) out.push_back('\0');
    } else {
      format.Write(BitsOf(*field, luaL_checknumber(lua, argument++)), field->size, &out);
    }
    if (out.size() > kMaxEncoded) return luaL_error(lua, "the values are too large to be packed");
  }
  Push(lua, out);
  return 1;
}

int UnpackStruct(lua_State* lua) {
  Format format(lua);
  const std::string_view data = CheckText(lua, 2);
  auto at = static_cast<size_t>(luaL_optinteger(lua, 3, 1));
  luaL_argcheck(lua, at > 0, 3, "offset must be 1 or greater");
  --at;
  const auto take = [&](size_t size) {
    luaL_argcheck(lua, size <= data.size() && at <= data.size() - size, 2, "data string too short");
    at += size;
    return data.substr(at - size, size);
  };
  const int before = lua_gettop(lua);
  while (const std::optional<Field> field = format.Next()) {
    take(format.Gap(*field, at));
    const std::string_view bytes = take(field->size);
    luaL_checkstack(lua, 2, "too many results");
    if (field->kind == Field::kZeroEnded) {
      const size_t end = data.find('\0', at);
      if (end == std::string_view::npos) return luaL_error(lua, "unfinished string in data");
      Push(lua, take(end - at));
      ++at;
    } else if (field->kind == Field::kChars && field->size == 0) {
      if (lua_gettop(lua) == before || lua_isnumber(lua, -1) == 0)
        return luaL_error(lua, "format 'c0' needs a previous size");
      Push(lua, take(Unsigned(lua_tonumber(lua, -1))));
      lua_replace(lua, -2);
    } else if (field->kind == Field::kChars) {
      Push(lua, bytes);
    } else if (field->kind != Field::kPadding) {
      lua_pushnumber(lua, NumberOf(*field, format.Read(bytes)));
    }
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(at + 1));
  return lua_gettop(lua) - before;
}

int Size(lua_State* lua) {
  Format format(lua);
  size_t size = 0;
  while (const std::optional<Field> field = format.Next()) {
    luaL_argcheck(lua, field->kind != Field::kZeroEnded, 1, "option 's' has no fixed size");
    luaL_argcheck(lua, field->kind != Field::kChars || field->size != 0, 1, "option 'c0' has no fixed size");
    size += format.Gap(*field, size) + field->size;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(size));
  return 1;
}

}  // namespace

void PushStruct(lua_State* lua) {
  lua_newtable(lua);
  SetFunction(lua, "pack", PackStruct);
  SetFunction(lua, "unpack", UnpackStruct);
  SetFunction(lua, "size", Size);
}

}  // namespace skein::node::lua
