#include "storage/search/text/values.h"

#include <charconv>
#include <cmath>

#include "absl/strings/ascii.h"
#include "storage/base/utf8.h"

namespace skein::storage::search {

std::optional<double> ParseFieldNumber(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || std::isnan(number)) return std::nullopt;
  return number;
}

std::string ExcerptForError(std::string_view text) {
  constexpr size_t kExcerptBytes = 100;
  std::string excerpt;
  while (!text.empty() && excerpt.size() < kExcerptBytes) {
    // Clients decode errors as UTF-8.
    const size_t length = absl::ascii_iscntrl(text[0]) ? 0 : Utf8Length(text);
    excerpt += length == 0 ? "?" : text.substr(0, length);
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return text.empty() ? excerpt : excerpt + "...";
}

}  // namespace skein::storage::search
