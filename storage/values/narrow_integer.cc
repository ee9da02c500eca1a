#include "storage/values/narrow_integer.h"

namespace skein::storage {
namespace {

constexpr uint64_t kEightDigits = 100'000'000;

// The digits of a value below kEightDigits, one in each byte and the first in the lowest. Each step divides all parts
// of the word at once, by multiplying with a reciprocal.
inline uint64_t SpreadDigits(uint64_t value) {
  const uint64_t fours = value / 10'000 | value % 10'000 << 32;
  const uint64_t hundreds = fours * 5243 >> 19 & 0x0000007f0000007f;
  const uint64_t twos = hundreds | (fours - 100 * hundreds) << 16;
  const uint64_t tens = twos * 103 >> 10 & 0x000f000f000f000f;
  return tens | (twos - 10 * tens) << 8;
}

// Writes 8 bytes, and returns the end of the digits.
inline char* WriteDigits(char* at, uint64_t value, bool padded) {
  const uint64_t digits = SpreadDigits(value);
  const int skipped = padded ? 0 : std::countr_zero(digits | uint64_t{1} << 56) / 8;
  const uint64_t text = (digits | 0x3030303030303030) >> 8 * skipped;
  std::memcpy(at, &text, sizeof(text));
  return at + sizeof(text) - skipped;
}

}  // namespace

// Replies call this for each integer element, and std::to_chars is slower.
[[gnu::noinline]] std::string_view NumberText::Format(int64_t value) {
  auto magnitude = static_cast<uint64_t>(value);
  if (magnitude < 10) {
    bytes[0] = static_cast<char>('0' + magnitude);
    return {bytes, 1};
  }
  if (magnitude < kEightDigits) return {bytes, WriteDigits(bytes, magnitude, /*padded=*/false)};
  char* at = bytes;
  if (value < 0) {
    *at++ = '-';
    magnitude = -magnitude;
  }
  const uint64_t upper = magnitude / kEightDigits, top = upper / kEightDigits;
  if (top != 0) at = WriteDigits(at, top, /*padded=*/false);
  if (upper != 0) at = WriteDigits(at, upper % kEightDigits, /*padded=*/top != 0);
  return {bytes, WriteDigits(at, magnitude % kEightDigits, /*padded=*/upper != 0)};
}

}  // namespace skein::storage
