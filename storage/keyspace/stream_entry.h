// One entry of a stream, as a view of its block (stream_block.h), and the encoding of its fields and values.
//
// A field name is its length as a varint, and its bytes. A value begins with a tag, which is a short length or a small
// number, or says what follows.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_ENTRY_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_ENTRY_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/stream_id.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/narrow_integer.h"

namespace skein::storage {
namespace stream_coding {

// Tags below kLongText are the length of the text that follows.
inline constexpr uint8_t kLongText = 139;  // a varint and the text follow
inline constexpr uint8_t kPositive = 140;  // plus n: the magnitude follows in n + 1 bytes, the lowest first
inline constexpr uint8_t kNegative = 148;  // the same
inline constexpr uint8_t kSmall = 156;     // plus a number below 100
inline constexpr size_t kLongestNumber = 20;

inline size_t VarintSize(uint64_t number) { return number < 0x80 ? 1 : (std::bit_width(number) + 6) / 7; }
inline char* PutVarint(char* at, uint64_t number) {
  for (; number >= 0x80; number >>= 7) *at++ = static_cast<char>(number | 0x80);
  *at++ = static_cast<char>(number);
  return at;
}
inline uint64_t TakeVarint(const char** at) {
  uint64_t number = static_cast<uint8_t>(*(*at)++);
  if (number < 0x80) return number;
  number &= 0x7f;
  for (int shift = 7;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*(*at)++);
    number |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return number;
  }
}
inline std::string_view TakeBytes(const char** at, size_t size) {
  *at += size;
  return {*at - size, size};
}
inline std::string_view TakeText(const char** at) { return TakeBytes(at, TakeVarint(at)); }
// `tag` is kPositive or above.
inline uint64_t TakeMagnitude(const char** at, uint8_t tag) {
  if (tag >= kSmall) return tag - kSmall;
  uint64_t magnitude = 0;
  for (int i = 0; i <= ((tag - kPositive) & 7); ++i) magnitude |= uint64_t{static_cast<uint8_t>(*(*at)++)} << (8 * i);
  return magnitude;
}
inline bool IsNegative(uint8_t tag) { return tag >= kNegative && tag < kSmall; }

// At most one byte more than the length-prefixed text.
size_t ValueSize(std::string_view value);
char* PutValue(char* at, std::string_view value);

}  // namespace stream_coding

class StreamEntry {
 public:
  // Whether an entry may have these fields and values: 1 GiB at most, so that it fits a listpack of an RDB file.
  static bool Fits(std::span<const std::string_view> words);

  StreamId id() const { return id_; }
  // Fields and values together.
  uint64_t words() const { return 2 * pairs_; }
  // The size of the fields and values as length-prefixed text.
  size_t bytes() const { return Measure().text; }
  // Calls fn(field, value). A value of up to stream_coding::kLongestNumber bytes is valid only during the call.
  template <typename F>
  void ForEachPair(F&& fn) const {
    namespace coding = stream_coding;
    char digits[coding::kLongestNumber];
    const char *name = names_.data(), *at = values_;
    for (uint64_t left = pairs_; left > 0; --left) {
      const auto tag = static_cast<uint8_t>(*at++);
      std::string_view value;
      if (tag <= coding::kLongText) {
        value = tag == coding::kLongText ? coding::TakeText(&at) : coding::TakeBytes(&at, tag);
      } else {
        char* begin = PutDigitsBefore(digits + sizeof(digits), coding::TakeMagnitude(&at, tag));
        if (coding::IsNegative(tag)) *--begin = '-';
        value = {begin, digits + sizeof(digits)};
      }
      fn(coding::TakeText(&name), value);
    }
  }
  // Appends the fields and values in turn. `*storage` is overwritten, and holds the short values.
  void AppendWords(std::vector<std::string_view>* words, std::string* storage) const;
  // The hash of the ID, words(), and each length-prefixed field and value, with all numbers as varints. Nodes of
  // different releases compare it.
  ValueDigest Digest(uint64_t seed) const;

 private:
  friend class StreamBlock;
  struct Sizes {
    size_t text;    // see bytes()
    size_t values;  // as encoded
  };

  StreamEntry() = default;
  Sizes Measure() const;

  StreamId id_;
  uint64_t pairs_ = 0;
  std::string_view names_;
  const char* values_ = nullptr;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_ENTRY_H_
