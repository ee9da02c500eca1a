#include "storage/base/utf8.h"

#include <utf8proc.h>

#include <algorithm>

#include "absl/strings/str_format.h"

namespace skein::storage {
namespace {

// Returns the length of the first character, or 0 if the bytes do not start with one.
size_t DecodeUtf8(std::string_view bytes, utf8proc_int32_t* code) {
  const auto* const data = reinterpret_cast<const utf8proc_uint8_t*>(bytes.data());
  return std::max<utf8proc_ssize_t>(0, utf8proc_iterate(data, std::ssize(bytes), code));
}

std::string_view VisiblePrefix(std::string_view text) {
  size_t end = 0;
  utf8proc_int32_t code = 0;
  while (const size_t length = DecodeUtf8(text.substr(end), &code)) {
    const std::string_view category = utf8proc_category_string(code);
    if ((category == "Cc" || category == "Cf" || category.starts_with('Z')) && code != ' ' && code != '\t') break;
    end += length;
  }
  return text.substr(0, end);
}

}  // namespace

size_t Utf8Length(std::string_view bytes) {
  utf8proc_int32_t code = 0;
  return DecodeUtf8(bytes, &code);
}

std::string NameInvisibleCharacter(std::string_view text) {
  text.remove_prefix(VisiblePrefix(text).size());
  if (text.empty()) return "";
  utf8proc_int32_t code = 0;
  if (DecodeUtf8(text, &code) == 0) return "a byte that is not UTF-8";
  return absl::StrFormat("%s (U+%04X)", code == '\n' || code == '\r' ? "a line break" : "an invisible character", code);
}

std::string VisibleExcerpt(std::string_view word) {
  const std::string_view visible = VisiblePrefix(word);
  return std::string(visible) + (visible.size() < word.size() ? "..." : "");
}

std::string StrayCharacterWarning(std::string_view subject, std::string_view secret) {
  std::string found = NameInvisibleCharacter(secret);
  if (secret.starts_with(' ') || secret.ends_with(' ')) found = "a leading or trailing space";
  if (secret.find('\t') != std::string_view::npos) found = "a tab";
  if (found.empty()) return "";
  return std::string(subject) + " contains " + found + ", which counts as part of it";
}

}  // namespace skein::storage
