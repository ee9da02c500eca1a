#include "storage/modules/json/arithmetic.h"

#include <algorithm>
#include <cfloat>
#include <cmath>
#include <optional>

#include "fmt/format.h"
#include "storage/modules/json/number.h"

namespace skein::storage::json {
namespace {

using WideInteger = __int128_t;

// From here on, doubles are more than 1 apart.
constexpr double kFirstSparseDouble = 0x1p53;

constexpr std::string_view kNumericOverflow = "numeric overflow";
constexpr std::string_view kWouldLoseDigits =
    "floating-point arithmetic would lose digits of the number; use integers, or write the result with JSON.SET";

// The text is written as an integer. Empty if it does not fit.
std::optional<WideInteger> WideIntegerOf(std::string_view text) {
  const bool negative = text.front() == '-';
  WideInteger integer = 0;
  for (const char digit : text.substr(negative ? 1 : 0)) {
    if (__builtin_mul_overflow(integer, 10, &integer) ||
        __builtin_add_overflow(integer, negative ? '0' - digit : digit - '0', &integer)) {
      return std::nullopt;
    }
  }
  return integer;
}

bool PowerOverflows(WideInteger base, WideInteger exponent, WideInteger* power) {
  for (*power = 1; exponent > 0; exponent /= 2) {
    if (exponent % 2 == 1 && __builtin_mul_overflow(*power, base, power)) return true;
    if (exponent > 1 && __builtin_mul_overflow(base, base, &base)) return true;
  }
  return exponent < 0;
}

std::string_view ComputeIntegers(Operation operation, std::string_view value, std::string_view operand,
                                 std::string* result) {
  const std::optional<WideInteger> a = WideIntegerOf(value), b = WideIntegerOf(operand);
  if (!a || !b) return kNumericOverflow;
  WideInteger integer = 0;
  if (operation == Operation::kAdd        ? __builtin_add_overflow(*a, *b, &integer)
      : operation == Operation::kMultiply ? __builtin_mul_overflow(*a, *b, &integer)
                                          : PowerOverflows(*a, *b, &integer)) {
    return kNumericOverflow;
  }
  // As in Redis, the result must fit the type of the operands, because that is what the application can read.
  const WideInteger lowest = std::min(*a, *b), highest = std::max(*a, *b);
  if (lowest >= INT64_MIN && highest <= UINT64_MAX &&
      (integer < INT64_MIN || integer > (highest <= INT64_MAX ? uint64_t{INT64_MAX} : UINT64_MAX))) {
    return kNumericOverflow;
  }
  result->append(fmt::format("{}", integer));
  return {};
}

// `real` is the nearest double. Some libraries print a double with a last digit that is not the closest one, so the
// length of such a text is enough, unless it spells out an integer that a double changes.
bool SuitsDouble(std::string_view text, double real) {
  const bool approximate = std::fabs(real) < kFirstSparseDouble || text.find_first_of("eE") != std::string_view::npos;
  return IsDouble(text) || (approximate && std::isnormal(real) && SignificantDigits(text) <= DBL_DECIMAL_DIG);
}

}  // namespace

std::string_view Compute(Operation operation, std::string_view value, std::string_view operand, bool may_round,
                         std::string* result) {
  const auto is_integer = may_round ? IsInteger : IsWrittenAsInteger;
  if (is_integer(value) && is_integer(operand)) return ComputeIntegers(operation, value, operand, result);
  const double a = Number::Of(value).real, b = Number::Of(operand).real;
  if (!may_round) {
    const auto is_large = [&](std::string_view text, double real) {
      return is_integer(text) && std::fabs(real) >= kFirstSparseDouble;
    };
    const bool large_counter = operation == Operation::kAdd && (is_large(value, a) || is_large(operand, b));
    if (large_counter || !SuitsDouble(value, a) || !SuitsDouble(operand, b)) return kWouldLoseDigits;
  }
  const double real = operation == Operation::kAdd ? a + b : operation == Operation::kMultiply ? a * b : std::pow(a, b);
  if (!std::isfinite(real)) return "result is not a number";
  AppendDouble(real, result);
  return {};
}

}  // namespace skein::storage::json
