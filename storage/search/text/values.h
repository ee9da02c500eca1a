// Parses and quotes the values in definitions and documents. Any thread may call these functions.
#ifndef SKEIN_STORAGE_SEARCH_TEXT_VALUES_H_
#define SKEIN_STORAGE_SEARCH_TEXT_VALUES_H_

#include <optional>
#include <string>
#include <string_view>

namespace skein::storage::search {

// Accepts a decimal number or an infinity, without surrounding white space.
std::optional<double> ParseFieldNumber(std::string_view text);

// Shortens user input and replaces its control characters, so that it fits into a one-line error message.
std::string ExcerptForError(std::string_view text);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_TEXT_VALUES_H_
