#include "node/util/json.h"

#include <cmath>

#include "absl/strings/str_format.h"
#include "storage/base/utf8.h"

namespace skein::node {
namespace {

constexpr std::string_view kReplacement = "\xef\xbf\xbd";

}  // namespace

void Json::Quote(std::string_view text) {
  text_ += '"';
  while (!text.empty()) {
    const char c = text[0];
    const size_t size = static_cast<unsigned char>(c) < 0x80 ? 1 : storage::Utf8Length(text);
    if (size == 0) {
      text_ += kReplacement;
    } else if (size > 1) {
      text_ += text.substr(0, size);
    } else if (c == '"' || c == '\\') {
      (text_ += '\\') += c;
    } else if (c < ' ' || c == 0x7f || (c == '<' && style_ == Style::kCompact)) {
      text_ += absl::StrFormat("\\u%04x", static_cast<unsigned>(c));
    } else {
      text_ += c;
    }
    text.remove_prefix(size == 0 ? 1 : size);
  }
  text_ += '"';
}

void Json::Separate(char separator) {
  text_ += separator;
  if (style_ == Style::kReadable) text_ += ' ';
}

void Json::Key(std::string_view key) {
  if (!text_.empty() && text_.back() != '{' && text_.back() != '[') Separate(',');
  if (std::exchange(line_, false)) text_ += '\n';
  if (!open_.ends_with('}')) return;
  Quote(key);
  Separate(':');
}

void Json::Begin(std::string_view key, char bracket) {
  Key(key);
  text_ += bracket;
  open_ += bracket == '{' ? '}' : ']';
}

void Json::End() {
  text_ += open_.back();
  open_.pop_back();
}

void Json::Raw(std::string_view key, std::string_view value) {
  Key(key);
  text_ += value;
}

void Json::Text(std::string_view key, std::string_view text) {
  Key(key);
  Quote(text);
}

void Json::Number(std::string_view key, double value) {
  if (!std::isfinite(value)) return Null(key);
  Raw(key, absl::StrFormat("%.1f", value));
}

}  // namespace skein::node
