#include "storage/search/query/query_arguments.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "fmt/format.h"
#include "storage/base/utf8.h"

namespace skein::storage::search {

std::string QueryExcerpt(std::string_view text) {
  constexpr size_t kExcerptBytes = 64;
  std::string excerpt;
  while (!text.empty() && excerpt.size() < kExcerptBytes) {
    const size_t length = Utf8Length(text);
    excerpt += length == 0 || absl::ascii_iscntrl(text.front()) ? "?" : text.substr(0, length);
    text.remove_prefix(std::max<size_t>(1, length));
  }
  return excerpt;
}

absl::Status BadQueryOption(std::string_view option, std::string_view expected) {
  return absl::InvalidArgumentError(fmt::format("Bad arguments for {}: expected {}", option, expected));
}

bool IsQueryKeyword(std::string_view text, std::string_view keyword) {
  return absl::EqualsIgnoreCase({text.data(), text.size()}, {keyword.data(), keyword.size()});
}

bool ParseQueryInteger(std::string_view text, uint64_t* number) {
  return absl::SimpleAtoi({text.data(), text.size()}, number);
}

std::optional<double> ParseQueryNumber(std::string_view text) {
  double number = 0;
  if (!absl::SimpleAtod({text.data(), text.size()}, &number) || std::isnan(number)) return std::nullopt;
  return number;
}

std::optional<double> MetersPerQueryUnit(std::string_view unit) {
  if (IsQueryKeyword(unit, "m")) return 1;
  if (IsQueryKeyword(unit, "km")) return 1000;
  if (IsQueryKeyword(unit, "mi")) return 1609.34;
  if (IsQueryKeyword(unit, "ft")) return 0.3048;
  return std::nullopt;
}

std::string_view TakeQueryArgument(std::span<const std::string_view>* arguments) {
  if (arguments->empty()) return "";
  const std::string_view first = arguments->front();
  *arguments = arguments->subspan(1);
  return first;
}

bool TakeQueryKeyword(std::span<const std::string_view>* arguments, std::string_view keyword) {
  if (arguments->empty() || !IsQueryKeyword(arguments->front(), keyword)) return false;
  TakeQueryArgument(arguments);
  return true;
}

std::optional<std::span<const std::string_view>> TakeQueryList(std::span<const std::string_view>* arguments) {
  size_t count = 0;
  if (!ParseQueryInteger(TakeQueryArgument(arguments), &count) || count > arguments->size()) return std::nullopt;
  const auto list = arguments->first(count);
  *arguments = arguments->subspan(count);
  return list;
}

}  // namespace skein::storage::search
