#include "node/util/numbers.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <limits>

namespace skein::node {
namespace {

// The longest text of a float that is looked at, and written: LDBL_MAX has 4933 digits.
constexpr size_t kMaxFloatText = 5 * 1024;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

template <typename Float>
bool ParseFloat(std::string_view text, Float (*parse)(const char*, char**), Float* value) {
  if (text.empty() || text.size() >= kMaxFloatText) return false;
  if (std::isspace(static_cast<unsigned char>(text[0])) != 0) return false;
  char buffer[kMaxFloatText];
  std::memcpy(buffer, text.data(), text.size());
  buffer[text.size()] = 0;
  char* end = nullptr;
  errno = 0;
  const Float v = parse(buffer, &end);
  if (end != buffer + text.size() || std::isnan(v)) return false;
  if (errno == ERANGE && (std::isinf(v) || v == 0)) return false;
  *value = v;
  return true;
}

}  // namespace

bool ParseInt64(std::string_view text, int64_t* value) {
  if (text.size() == 1 && IsDigit(text[0])) {
    *value = text[0] - '0';
    return true;
  }
  const bool negative = !text.empty() && text[0] == '-';
  if (negative) text.remove_prefix(1);
  if (text.empty() || text.size() > 19 || text[0] < '1' || text[0] > '9') return false;
  uint64_t n = 0;  // 19 digits fit
  for (char c : text) {
    if (!IsDigit(c)) return false;
    n = n * 10 + static_cast<uint64_t>(c - '0');
  }
  constexpr uint64_t kMax = std::numeric_limits<int64_t>::max();
  if (n > kMax + (negative ? 1 : 0)) return false;
  *value = static_cast<int64_t>(negative ? 0 - n : n);
  return true;
}

bool ParseUint64(std::string_view text, uint64_t* value) {
  if (text.empty() || text.size() > 64) return false;
  uint64_t n = 0;
  for (char c : text) {
    if (!IsDigit(c)) return false;
    if (__builtin_mul_overflow(n, uint64_t{10}, &n)) return false;
    if (__builtin_add_overflow(n, static_cast<uint64_t>(c - '0'), &n)) return false;
  }
  *value = n;
  return true;
}

bool ParseLongDouble(std::string_view text, long double* value) { return ParseFloat(text, std::strtold, value); }

bool ParseDouble(std::string_view text, double* value) {
  // What nearly all are; it knows fewer forms than strtod, and reads those the same.
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *value);
  if (error == std::errc() && end == text.data() + text.size()) return !std::isnan(*value);
  return ParseFloat(text, std::strtod, value);
}

size_t FormatDouble(double value, char* text) {
  char* const room_end = text + kDoubleRoom;
  constexpr double kMostInteger = 0x1p62;
  if (value >= -kMostInteger && value <= kMostInteger && value == std::trunc(value) &&
      !(value == 0 && std::signbit(value))) {
    return static_cast<size_t>(std::to_chars(text, room_end, static_cast<int64_t>(value)).ptr - text);
  }
  if (!std::isfinite(value) || value == 0) return static_cast<size_t>(std::to_chars(text, room_end, value).ptr - text);
  // "-1.234e-05": the digits, and how far behind the first of them the point is.
  char whole[kDoubleRoom];
  const char* const end =
      std::to_chars(whole, whole + sizeof(whole), std::abs(value), std::chars_format::scientific).ptr;
  const char* const mark = std::find<const char*>(whole, end, 'e');
  int exponent = 0;
  std::from_chars(mark + (mark[1] == '+' ? 2 : 1), end, exponent);
  char digits[kDoubleRoom];
  const auto count = static_cast<int>(std::remove_copy(static_cast<const char*>(whole), mark, digits, '.') - digits);
  const int zeros = exponent + 1 - count;  // behind the digits; below 0, so many of them are behind the point
  char* at = text;
  const auto put = [&at](const char* from, int size) { at = std::copy_n(from, size, at); };
  if (value < 0) *at++ = '-';
  if (zeros >= 0 && exponent < count + 7) {
    put(digits, count);
    at = std::fill_n(at, zeros, '0');
  } else if (zeros < 0 && (zeros > -7 || std::abs(exponent) < 4)) {
    if (exponent < 0) {
      put("0.", 2);
      at = std::fill_n(at, -exponent - 1, '0');
      put(digits, count);
    } else {
      put(digits, exponent + 1);
      *at++ = '.';
      put(digits + exponent + 1, -zeros);
    }
  } else {
    *at++ = digits[0];
    if (count > 1) *at++ = '.';
    put(digits + 1, count - 1);
    put(exponent < 0 ? "e-" : "e+", 2);
    at = std::to_chars(at, room_end, std::abs(exponent)).ptr;
  }
  return static_cast<size_t>(at - text);
}

std::string FormatLongDouble(long double value) {
  if (std::isinf(value)) return value > 0 ? "inf" : "-inf";
  char buffer[kMaxFloatText];
  const int length = std::snprintf(buffer, sizeof(buffer), "%.17Lf", value);
  std::string text(buffer, static_cast<size_t>(length));
  const size_t last = text.find_last_not_of('0');
  text.resize(text[last] == '.' ? last : last + 1);
  return text == "-0" ? "0" : text;
}

}  // namespace skein::node
