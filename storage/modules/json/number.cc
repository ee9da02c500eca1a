#include "storage/modules/json/number.h"

#include <algorithm>
#include <cfloat>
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

// The magnitude of a number as 0.digits * 10^exponent. Members are in the order of their weight in a comparison.
struct DecimalMagnitude {
  explicit DecimalMagnitude(std::string_view text) {
    const size_t mantissa = std::min(text.find_first_of("eE"), text.size());
    int64_t point = 0;
    bool in_fraction = false;
    for (const char c : text.substr(0, mantissa)) {
      in_fraction |= c == '.';
      if (c == '.' || c == '-') continue;
      if (!in_fraction) ++point;
      if (c == '0' && digits.empty()) {
        --point;
      } else {
        digits.push_back(c);
      }
    }
    digits.erase(digits.find_last_not_of('0') + 1);
    if (!digits.empty()) exponent = point + ExponentOf(text.substr(mantissa));
  }
  // Saturates far beyond the range of a double.
  static int64_t ExponentOf(std::string_view suffix) {
    constexpr int64_t kLargest = INT64_MAX / 100;
    int64_t magnitude = 0;
    for (const char c : suffix) {
      if (c >= '0' && c <= '9') magnitude = std::min(magnitude * 10 + (c - '0'), kLargest);
    }
    return suffix.find('-') == std::string_view::npos ? magnitude : -magnitude;
  }
  std::strong_ordering operator<=>(const DecimalMagnitude&) const = default;

  int64_t exponent = INT64_MIN;  // of zero
  std::string digits;            // without leading and trailing zeros
};

std::strong_ordering CompareDecimals(std::string_view a, std::string_view b) {
  const DecimalMagnitude left(a), right(b);
  const int left_sign = left.digits.empty() ? 0 : a.front() == '-' ? -1 : 1;
  const int right_sign = right.digits.empty() ? 0 : b.front() == '-' ? -1 : 1;
  if (left_sign != right_sign) return left_sign <=> right_sign;
  return left_sign < 0 ? right <=> left : left <=> right;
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

bool IsWrittenAsInteger(std::string_view text) { return text.find_first_of(".eE") == std::string_view::npos; }

bool IsInteger(std::string_view text) {
  const char* const end = text.data() + text.size();
  int64_t negative = 0;
  uint64_t positive = 0;
  const auto read =
      text.front() == '-' ? std::from_chars(text.data(), end, negative) : std::from_chars(text.data(), end, positive);
  return read.ec == std::errc() && read.ptr == end;
}

size_t SignificantDigits(std::string_view text) { return DecimalMagnitude(text).digits.size(); }

bool HaveSameDigits(std::string_view a, std::string_view b) { return std::is_eq(CompareDecimals(a, b)); }

bool IsDouble(std::string_view text) {
  if (text.size() <= DBL_DIG && text.find_first_of("eE") == std::string_view::npos) return true;
  const DecimalMagnitude given(text);
  if (given.digits.empty()) return true;
  const double value = Number::Of(text).real;
  constexpr size_t kPunctuation = 32;
  std::string buffer(given.digits.size() + kPunctuation, '\0');
  const auto prints_as_given = [&](auto... precision) {
    char* const start = buffer.data();
    const auto end = std::to_chars(start, start + buffer.size(), value, std::chars_format::scientific, precision...);
    return DecimalMagnitude({start, end.ptr}) == given;
  };
  return prints_as_given() || prints_as_given(static_cast<int>(given.digits.size()) - 1);
}

std::weak_ordering CompareNumbers(std::string_view a, std::string_view b) {
  if (a == b) return std::weak_ordering::equivalent;
  const Number left = Number::Of(a), right = Number::Of(b);
  if (left.integer && right.integer) return *left.integer <=> *right.integer;
  if (left.real != right.real) return left.real < right.real ? std::weak_ordering::less : std::weak_ordering::greater;
  if (!(IsWrittenAsInteger(a) && IsWrittenAsInteger(b)) && IsDouble(a) && IsDouble(b))
    return std::weak_ordering::equivalent;
  return CompareDecimals(a, b);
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
