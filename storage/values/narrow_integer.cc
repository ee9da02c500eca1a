#include "storage/values/narrow_integer.h"

#include <array>

namespace skein::storage {
namespace {

constexpr uint64_t kEightDigits = 100'000'000;

// The three digits of each number below 1000, with leading zeros. The first is in the lowest byte.
constexpr auto kThreeDigits = [] {
  std::array<uint32_t, 1000> all{};
  for (uint32_t n = 0; n < all.size(); ++n) all[n] = ('0' + n / 100) | ('0' + n / 10 % 10) << 8 | ('0' + n % 10) << 16;
  return all;
}();

// The same for a value below kEightDigits.
inline uint64_t EightDigits(uint32_t value) {
  const uint32_t thousands = value / 1000, millions = value / 1'000'000;
  return kThreeDigits[millions] >> 8 | uint64_t{kThreeDigits[thousands - 1000 * millions]} << 16 |
         uint64_t{kThreeDigits[value - 1000 * thousands]} << 40;
}

// These write 8 bytes for a value below kEightDigits, and return the end of its digits.
inline char* WritePaddedDigits(char* at, uint32_t value) {
  const uint64_t text = EightDigits(value);
  std::memcpy(at, &text, sizeof(text));
  return at + sizeof(text);
}

[[gnu::always_inline]] inline char* WriteDigits(char* at, uint32_t value) {
  uint64_t text = value < 1000 ? uint64_t{kThreeDigits[value]} << 40 : EightDigits(value);
  // The mask keeps all of the last digit, so the result is never zero.
  const unsigned skipped_bits = __builtin_ctzll(text & 0xff0f0f0f0f0f0f0f) & ~7u;
  text >>= skipped_bits;
  std::memcpy(at, &text, sizeof(text));
  return at + sizeof(text) - skipped_bits / 8;
}

[[gnu::noinline]] std::string_view FormatAnyInteger(char* bytes, int64_t value) {
  auto magnitude = static_cast<uint64_t>(value);
  char* at = bytes;
  if (value < 0) {
    *at++ = '-';
    magnitude = -magnitude;
  }
  const uint64_t upper = magnitude / kEightDigits;
  if (upper == 0) return {bytes, WriteDigits(at, magnitude)};
  at = upper < kEightDigits ? WriteDigits(at, upper)
                            : WritePaddedDigits(WriteDigits(at, upper / kEightDigits), upper % kEightDigits);
  return {bytes, WritePaddedDigits(at, magnitude % kEightDigits)};
}

}  // namespace

char* PutDigitsBefore(char* end, uint64_t number) {
  for (; number >= 1000; number /= 1000) std::memcpy(end -= 3, &kThreeDigits[number % 1000], 3);
  const uint32_t digits = kThreeDigits[number];
  *--end = static_cast<char>(digits >> 16);
  if (number >= 10) *--end = static_cast<char>(digits >> 8);
  if (number >= 100) *--end = static_cast<char>(digits);
  return end;
}

// Replies call this for each integer element, and std::to_chars is slower.
[[gnu::noinline]] std::string_view NumberText::Format(int64_t value) {
  if (static_cast<uint64_t>(value) >= kEightDigits) return FormatAnyInteger(bytes, value);
  return {bytes, WriteDigits(bytes, static_cast<uint32_t>(value))};
}

}  // namespace skein::storage
