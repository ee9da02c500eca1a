// Signed integers in as few bytes as they need: little-endian, unaligned.
#ifndef SKEIN_STORAGE_VALUES_NARROW_INTEGER_H_
#define SKEIN_STORAGE_VALUES_NARROW_INTEGER_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace skein::storage {

// From 1 to 8 bytes.
inline size_t NarrowWidth(int64_t value) {
  return std::bit_width(static_cast<uint64_t>(value ^ (value >> 63))) / 8 + 1;
}

// `width` is from 1 to 8. Reads the 8 bytes that end with the integer, so a header must precede it.
inline int64_t LoadNarrow(const char* at, size_t width) {
  int64_t word;
  std::memcpy(&word, at + width - sizeof(word), sizeof(word));
  return word >> (64 - 8 * width);
}

// `width` is from 0 to 8.
inline void StoreNarrow(char* at, size_t width, int64_t value) {
  const auto both_ends = [&](size_t part) {
    const int64_t upper = value >> 8 * (width - part);
    std::memcpy(at, &value, part);
    std::memcpy(at + width - part, &upper, part);
  };
  if (width == 0) return;
  if (width == 1) return both_ends(1);
  width < 4 ? both_ends(2) : both_ends(4);
}

// Writes the digits so that they end at `end`, and returns where they begin.
char* PutDigitsBefore(char* end, uint64_t number);

// A buffer for the decimal form of an integer.
struct NumberText {
  // The view begins at `bytes`, by which callers tell it from a stored text.
  std::string_view Format(int64_t value);
  char bytes[24];
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_NARROW_INTEGER_H_
