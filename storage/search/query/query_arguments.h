// Reads the values that occur both in options and in the text of a query.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_QUERY_ARGUMENTS_H_
#define SKEIN_STORAGE_SEARCH_QUERY_QUERY_ARGUMENTS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein::storage::search {

// Returns the start of a client's text, without the control characters that would break an error reply.
std::string QueryExcerpt(std::string_view text);
absl::Status BadQueryOption(std::string_view option, std::string_view expected);

// Ignores case.
bool IsQueryKeyword(std::string_view text, std::string_view keyword);
bool ParseQueryInteger(std::string_view text, uint64_t* number);
// Accepts infinities, but not NaN.
std::optional<double> ParseQueryNumber(std::string_view text);
// Accepts "m", "km", "mi" and "ft".
std::optional<double> MetersPerQueryUnit(std::string_view unit);

// These remove what they read from the front of `arguments`. After the last argument, they read empty ones.
std::string_view TakeQueryArgument(std::span<const std::string_view>* arguments);
bool TakeQueryKeyword(std::span<const std::string_view>* arguments, std::string_view keyword);
// Reads a count and that many arguments.
std::optional<std::span<const std::string_view>> TakeQueryList(std::span<const std::string_view>* arguments);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_QUERY_ARGUMENTS_H_
