// JSON numbers: their canonical text, and narrow floating-point formats.
#ifndef SKEIN_STORAGE_MODULES_JSON_NUMBER_H_
#define SKEIN_STORAGE_MODULES_JSON_NUMBER_H_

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

// Whether a canonical number is written as an integer, and has at most 64 bits. Any other counts as a double.
bool IsInteger(std::string_view text);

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
