#include "bus/util/text_file.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace skein::bus {
namespace {

constexpr std::string_view kMark = "\xEF\xBB\xBF";  // the byte-order mark in UTF-8

// What a text with zero bytes is saved in; empty if it is no text at all. Files without a mark are known by their first
// character, which is ASCII: a letter or '#'.
std::string_view WideEncoding(std::string_view text) {
  const auto begins = [text](std::string_view bytes) { return text.substr(0, bytes.size()) == bytes; };
  if (begins({"\xFF\xFE\0\0", 4}) || begins({"\0\0\xFE\xFF", 4})) return "UTF-32";
  if (begins("\xFF\xFE") || begins("\xFE\xFF")) return "UTF-16";
  if (text.size() < 4) return {};
  const bool zero[4] = {text[0] == 0, text[1] == 0, text[2] == 0, text[3] == 0};
  if (zero[0] + zero[1] + zero[2] + zero[3] == 3) return "UTF-32";
  if (zero[0] != zero[1] && zero[0] == zero[2] && zero[1] == zero[3]) return "UTF-16";
  return {};
}

}  // namespace

absl::Status CleanText(std::string* text) {
  if (const std::string_view wide = WideEncoding(*text); !wide.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("the text is saved in ", std::string(wide),
                                                   ", which is not supported: save it as UTF-8 (plain text)"));
  }
  if (const size_t zero = text->find('\0'); zero != std::string::npos) {
    const auto line = 1 + std::count(text->begin(), text->begin() + static_cast<std::ptrdiff_t>(zero), '\n');
    return absl::InvalidArgumentError(absl::StrCat("line ", line, " holds a zero byte: this is not a text file"));
  }
  std::string clean;
  clean.reserve(text->size());
  const std::string_view whole = *text;
  for (size_t i = 0; i < whole.size(); ++i) {
    const bool begins_line = clean.empty() || clean.back() == '\n';
    if (begins_line && whole.substr(i, kMark.size()) == kMark) {
      i += kMark.size() - 1;
    } else if (whole[i] != '\r') {
      clean.push_back(whole[i]);
    } else if (i + 1 == whole.size() || whole[i + 1] != '\n') {
      clean.push_back('\n');
    }
  }
  *text = std::move(clean);
  return absl::OkStatus();
}

}  // namespace skein::bus
