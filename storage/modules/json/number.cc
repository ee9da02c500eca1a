#include "storage/modules/json/number.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>

namespace skein::storage::json {
namespace {

int BiasOf(FloatFormat format) { return (1 << (format.exponent_bits - 1)) - 1; }

double RoundTo(FloatFormat format, double value) {
  if (value == 0) return value;
  const int last_bit = std::max(std::ilogb(value), 1 - BiasOf(format)) - format.fraction_bits;
  const double rounded = std::ldexp(std::nearbyint(std::ldexp(value, -last_bit)), last_bit);
  return std::ilogb(rounded) > BiasOf(format) ? HUGE_VAL : rounded;
}

}  // namespace

Number Number::Of(std::string_view text) {
  const char* const end = text.data() + text.size();
  int64_t integer = 0;
  const auto read = std::from_chars(text.data(), end, integer);
  if (read.ec == std::errc() && read.ptr == end) return {integer, static_cast<double>(integer)};
  Number number;
  std::from_chars(text.data(), end, number.real);
  return number;
}

bool IsInteger(std::string_view text) {
  const char* const end = text.data() + text.size();
  int64_t negative = 0;
  uint64_t positive = 0;
  const auto read =
      text.front() == '-' ? std::from_chars(text.data(), end, negative) : std::from_chars(text.data(), end, positive);
  return read.ec == std::errc() && read.ptr == end;
}

void AppendDouble(double value, std::string* out) {
  const double magnitude = std::fabs(value);
  const bool fixed = magnitude == 0 || (magnitude >= 1e-5 && magnitude < 1e16);
  char buffer[32];
  const auto format = fixed ? std::chars_format::fixed : std::chars_format::scientific;
  const std::string_view text(buffer, std::to_chars(buffer, std::end(buffer), value, format).ptr);
  if (fixed) {
    out->append(text);
    if (text.find('.') == std::string_view::npos) out->append(".0");
    return;
  }
  // The exponent has neither a plus sign nor a leading zero.
  const size_t sign = text.find('e') + 1;
  out->append(text.substr(0, text[sign] == '-' ? sign + 1 : sign));
  out->append(text.substr(text[sign + 1] == '0' ? sign + 2 : sign + 1));
}

double DecodeFloat(uint64_t bits, FloatFormat format) {
  const uint64_t one = uint64_t{1} << format.fraction_bits;
  const int highest = (1 << format.exponent_bits) - 1;
  const int exponent = static_cast<int>(bits >> format.fraction_bits) & highest;
  if (exponent == highest) return HUGE_VAL;
  const double magnitude = std::ldexp(static_cast<double>(bits % one + (exponent == 0 ? 0 : one)),
                                      std::max(exponent, 1) - BiasOf(format) - format.fraction_bits);
  return bits >> (format.exponent_bits + format.fraction_bits) != 0 ? -magnitude : magnitude;
}

double ShortestIn(FloatFormat format, double value) {
  if (format.fraction_bits == kFloat64.fraction_bits || !std::isfinite(value)) return value;
  value = RoundTo(format, value);
  if (!std::isfinite(value)) return value;
  char text[32];
  double shortest = 0;
  constexpr auto kScientific = std::chars_format::scientific;
  if (format.fraction_bits == kFloat32.fraction_bits) {
    std::from_chars(text, std::to_chars(text, std::end(text), static_cast<float>(value), kScientific).ptr, shortest);
    return shortest;
  }
  if (value == std::trunc(value)) return value;  // as in Redis: 131072 does not become 131000
  constexpr int kDigitsOf16Bits = 5;
  for (int decimals = 0; decimals < kDigitsOf16Bits; ++decimals) {
    std::from_chars(text, std::to_chars(text, std::end(text), value, kScientific, decimals).ptr, shortest);
    if (RoundTo(format, shortest) == value) return shortest;
  }
  return value;
}

}  // namespace skein::storage::json
