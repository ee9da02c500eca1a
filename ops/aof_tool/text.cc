#include "ops/aof_tool/text.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>

#include "storage/base/utf8.h"

namespace skein::ops {

using storage::UnixMillis;
using storage::Utf8Length;

namespace {

constexpr UnixMillis kSecond = 1000;
constexpr UnixMillis kDay = 24 * 60 * 60 * kSecond;
// A number below this is seconds: milliseconds below it were before March 1973.
constexpr uint64_t kFirstMillis = 100'000'000'000;

// Takes `digits` digits off the front.
bool TakeNumber(std::string_view* text, size_t digits, int* value) {
  if (text->size() < digits) return false;
  *value = 0;
  for (const char c : text->substr(0, digits)) {
    if (c < '0' || c > '9') return false;
    *value = *value * 10 + (c - '0');
  }
  text->remove_prefix(digits);
  return true;
}

bool Take(std::string_view* text, std::string_view any_of) {
  if (text->empty() || any_of.find(text->front()) == std::string_view::npos) return false;
  text->remove_prefix(1);
  return true;
}

// "004" of ".004": what is finer than a millisecond is dropped.
bool TakeFraction(std::string_view* text, UnixMillis* millis) {
  if (!Take(text, ".,")) return true;
  size_t digits = 0;
  for (UnixMillis unit = 100; !text->empty() && text->front() >= '0' && text->front() <= '9'; unit /= 10, ++digits) {
    *millis += (text->front() - '0') * unit;
    text->remove_prefix(1);
  }
  return digits > 0;
}

// Takes one of the three-letter `names` off the front, and returns its number from 1, or 0.
int TakeName(std::string_view* text, std::string_view names) {
  for (size_t at = 0; at < names.size(); at += 4) {
    if (!text->starts_with(names.substr(at, 3))) continue;
    text->remove_prefix(3);
    return static_cast<int>(at / 4 + 1);
  }
  return 0;
}

// Other names of zones are ambiguous, and so is "UTC+2", which POSIX places west of Greenwich.
bool TakeZone(std::string_view* text, int* minutes_east) {
  Take(text, " ");
  if (Take(text, "Zz") || TakeName(text, "UTC GMT utc") != 0) return true;
  const int sign = text->starts_with('-') ? -1 : 1;
  int hours = 0, minutes = 0;
  if (!Take(text, "+-") || !TakeNumber(text, 2, &hours)) return false;
  if ((Take(text, ":") || (!text->empty() && text->front() != ' ')) && !TakeNumber(text, 2, &minutes)) return false;
  *minutes_east = sign * (hours * 60 + minutes);
  // Go prints the name of the zone after its offset.
  if (text->size() > 3 && text->front() == ' ' &&
      std::ranges::all_of(text->substr(1), [](char c) { return c >= 'A' && c <= 'Z'; })) {
    *text = {};
  }
  return hours <= 23 && minutes <= 59;
}

struct DateFields {
  int year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0, minutes_east = 0;
  UnixMillis millis = 0;
};

bool TakeHalfOfDay(std::string_view* text, int* hour) {
  const int half = TakeName(text, " AM, PM");
  if (half == 0) return true;
  if (*hour == 0 || *hour > 12) return false;
  *hour = *hour % 12 + 12 * (half - 1);
  return true;
}

// The letters are those of strftime, except that T separates the date from the time.
bool TakeDateField(char letter, std::string_view* text, DateFields* fields) {
  switch (letter) {
    case 'Y':
      return TakeNumber(text, 4, &fields->year);
    case 'm':
      return TakeNumber(text, 2, &fields->month);
    case 'b':
      fields->month = TakeName(text, "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec");
      return fields->month != 0;
    case 'd':
      return TakeNumber(text, 2, &fields->day);
    case 'e':
      Take(text, " ");
      return TakeNumber(text, 2, &fields->day) || TakeNumber(text, 1, &fields->day);
    case 'T':
      return Take(text, "Tt ");
    case 'H':
      return TakeNumber(text, 2, &fields->hour);
    case 'M':
      return TakeNumber(text, 2, &fields->minute);
    case 'S':
      return TakeNumber(text, 2, &fields->second) && TakeFraction(text, &fields->millis) &&
             TakeHalfOfDay(text, &fields->hour);
    case 'z':
      return TakeZone(text, &fields->minutes_east);
    default:
      return Take(text, {&letter, 1});
  }
}

std::optional<UnixMillis> ParseDateAs(std::string_view form, std::string_view text) {
  DateFields f;
  for (const char letter : form) {
    if (!TakeDateField(letter, &text, &f)) return std::nullopt;
  }
  const auto date = std::chrono::year(f.year) / f.month / f.day;
  if (!text.empty() || !date.ok() || f.hour > 23 || f.minute > 59 || f.second > 60) return std::nullopt;
  const UnixMillis days = std::chrono::sys_days(date).time_since_epoch().count();
  return days * kDay + ((f.hour * 60 + f.minute - f.minutes_east) * 60 + f.second) * kSecond + f.millis;
}

std::optional<UnixMillis> ParseDate(std::string_view text) {
  if (TakeName(&text, "Mon Tue Wed Thu Fri Sat Sun") != 0) {
    Take(&text, ",");
    Take(&text, " ");
  }
  for (const char* const form : {"Y-m-dTH:M:Sz", "Y-m-dTH:Mz", "Y-m-dTH-M-Sz", "YmdTHMSz", "Y/m/d H:M:Sz",
                                 "b e H:M:Sz Y", "b e H:M:S Yz", "e b Y H:M:Sz", "e b H:M:Sz Y", "d/b/Y:H:M:Sz"}) {
    if (const std::optional<UnixMillis> time = ParseDateAs(form, text)) return time;
  }
  return std::nullopt;
}

}  // namespace

std::string TimeText(UnixMillis time) {
  // The years 0 to 9999.
  if (time < -62'167'219'200 * kSecond || time >= 253'402'300'800 * kSecond) return std::to_string(time) + " ms";
  const auto point = std::chrono::sys_time<std::chrono::milliseconds>(std::chrono::milliseconds(time));
  const auto days = std::chrono::floor<std::chrono::days>(point);
  const std::chrono::year_month_day date(days);
  const auto within = static_cast<unsigned>((point - days).count());
  char text[40];
  std::snprintf(text, sizeof(text), "%04d-%02u-%02uT%02u:%02u:%02u.%03uZ", static_cast<int>(date.year()),
                static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), within / 3'600'000,
                within / 60'000 % 60, within / 1000 % 60, within % 1000);
  return text;
}

std::optional<uint64_t> ParseNumber(std::string_view text, uint64_t max) {
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size() || value > max) return std::nullopt;
  return value;
}

std::optional<UnixMillis> ParseTime(std::string_view text) {
  if (text.find_first_not_of("0123456789.") != std::string_view::npos) return ParseDate(text);
  const size_t point = text.find('.');
  const std::optional<uint64_t> whole = ParseNumber(text.substr(0, point), kFirstMillis * kFirstMillis / 1'000'000);
  if (!whole.has_value()) return std::nullopt;
  if (*whole >= kFirstMillis) {
    return point == std::string_view::npos ? std::optional<UnixMillis>(static_cast<UnixMillis>(*whole)) : std::nullopt;
  }
  UnixMillis millis = 0;
  std::string_view rest = point == std::string_view::npos ? std::string_view() : text.substr(point);
  if (!TakeFraction(&rest, &millis) || !rest.empty()) return std::nullopt;
  return static_cast<UnixMillis>(*whole) * kSecond + millis;
}

std::string SizeText(uint64_t bytes) {
  if (bytes < 1024) return Count(bytes, "byte");
  static constexpr const char* kUnits[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  while (value >= 1023.95 && unit + 1 < std::size(kUnits)) value /= 1024, ++unit;
  char text[32];
  std::snprintf(text, sizeof(text), "%.1f %s", value, kUnits[unit]);
  return text;
}

std::string Count(uint64_t n, std::string_view thing) {
  return std::to_string(n) + " " + std::string(thing) + (n == 1 ? "" : "s");
}

bool IsUtf8(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t length = Utf8Length(bytes);
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

std::string Printable(std::string_view bytes) {
  std::string out;
  while (!bytes.empty()) {
    const char c = bytes.front();
    const auto byte = static_cast<unsigned char>(c);
    const size_t length = Utf8Length(bytes);
    if (c == '\\' || c == '"') {
      out.append({'\\', c});
    } else if (c == '\n') {
      out.append("\\n");
    } else if (c == '\r') {
      out.append("\\r");
    } else if (c == '\t') {
      out.append("\\t");
    } else if (length == 0 || byte < 0x20 || byte == 0x7f) {
      char escaped[8];
      std::snprintf(escaped, sizeof(escaped), "\\x%02x", byte);
      out.append(escaped);
    } else {
      out.append(bytes.substr(0, length));
    }
    bytes.remove_prefix(length == 0 ? 1 : length);
  }
  return out;
}

std::string Quote(std::string_view bytes) { return "\"" + Printable(bytes) + "\""; }

}  // namespace skein::ops
