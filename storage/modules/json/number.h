// JSON numbers: their canonical text, and narrow floating-point formats.
#ifndef SKEIN_STORAGE_MODULES_JSON_NUMBER_H_
#define SKEIN_STORAGE_MODULES_JSON_NUMBER_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::storage::json {

struct Number {
  // `text` is a canonical number.
  static Number Of(std::string_view text);

  std::optional<int64_t> integer;  // if it is written as one, and fits
  double real = 0;
};

// These take the text of a valid JSON number.
bool IsWrittenAsInteger(std::string_view text);
// Whether it is written as an integer, and has at most 64 bits.
bool IsInteger(std::string_view text);
// Counts those between the first and the last that is not 0.
size_t SignificantDigits(std::string_view text);
// Whether both have exactly the same value, however they are written.
bool HaveSameDigits(std::string_view a, std::string_view b);
// Whether it is what printing a double gives, in the shortest form or at some precision: 0.1 or 0.10000000000000001.
bool IsDouble(std::string_view text);
// Compares exact values, except that two forms of one double are equal unless both are written as integers.
std::weak_ordering CompareNumbers(std::string_view a, std::string_view b);

// Appends the shortest text that reads back as this finite value, and not as an integer: 3.0, 0.00001, 1e16.
void AppendDouble(double value, std::string* out);

struct FloatFormat {
  int exponent_bits, fraction_bits;
};
inline constexpr FloatFormat kFloat16{5, 10}, kBrainFloat16{8, 7}, kFloat32{8, 23}, kFloat64{11, 52};

// Both return infinity for what is not a finite number of the format.
double DecodeFloat(uint64_t bits, FloatFormat format);
// The number with the fewest decimal digits that the format cannot tell from `value`.
double ShortestIn(FloatFormat format, double value);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_NUMBER_H_
