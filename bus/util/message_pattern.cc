#include "bus/util/message_pattern.h"

#include <algorithm>
#include <functional>
#include <string>

#include "absl/strings/ascii.h"

namespace skein::bus {

size_t MessagePattern(std::string_view message) {
  const auto in_word = [](char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.'; };
  std::string pattern;
  std::string_view previous;
  while (!message.empty()) {
    const std::string_view word(message.begin(), std::ranges::find_if_not(message, in_word));
    const bool number =
        word.find_first_not_of("0123456789.") == std::string_view::npos && std::ranges::count(word, '.') <= 1;
    if (!number || previous == "shard") pattern += word;
    pattern += message.substr(word.size(), 1);
    message.remove_prefix(std::min(message.size(), word.size() + 1));
    previous = word;
  }
  return std::hash<std::string>()(pattern);
}

}  // namespace skein::bus
