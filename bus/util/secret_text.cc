#include "bus/util/secret_text.h"

#include <algorithm>
#include <bit>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace skein::bus {
namespace {

struct InvisibleRange {
  uint32_t first, last;
  const char* name;
};
constexpr char kNoBreakSpace[] = "a no-break space", kOtherSpace[] = "a typographic space",
               kZeroWidth[] = "a zero-width character", kLineSeparator[] = "a Unicode line separator";
// The first range that contains a code point names it.
constexpr InvisibleRange kInvisibleRanges[] = {
    {0x0085, 0x0085, kLineSeparator}, {0x00a0, 0x00a0, kNoBreakSpace},       {0x00ad, 0x00ad, "a soft hyphen"},
    {0x1680, 0x1680, kOtherSpace},    {0x180e, 0x180e, kZeroWidth},          {0x2007, 0x2007, kNoBreakSpace},
    {0x2000, 0x200a, kOtherSpace},    {0x200b, 0x200f, kZeroWidth},          {0x2028, 0x2029, kLineSeparator},
    {0x202a, 0x202e, kZeroWidth},     {0x202f, 0x202f, kNoBreakSpace},       {0x205f, 0x205f, kOtherSpace},
    {0x2060, 0x2069, kZeroWidth},     {0xfeff, 0xfeff, "a byte order mark"}, {0x3000, 0x3000, kOtherSpace},
};

// Returns the length of the multi-byte UTF-8 character with which `text` begins, or 0 if there is none.
size_t DecodeMultiByte(std::string_view text, uint32_t* code) {
  const auto lead = static_cast<uint8_t>(text[0]);
  const auto length = static_cast<size_t>(std::countl_one(lead));
  if (length < 2 || length > 4 || length > text.size()) return 0;
  *code = lead & (0x7fu >> length);
  for (const char byte : text.substr(1, length - 1)) {
    if ((static_cast<uint8_t>(byte) & 0xc0) != 0x80) return 0;
    *code = *code << 6 | (static_cast<uint8_t>(byte) & 0x3f);
  }
  return length;
}

}  // namespace

std::string WithoutFileMarks(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  return std::string(text);
}

std::string DescribeStrayCharacters(std::string_view secret) {
  if (secret.find('\0') != secret.npos) return "contains NUL bytes, as a file saved in UTF-16 does";
  if (const size_t end = secret.find_first_of("\r\n"); end != secret.npos) {
    if (secret.substr(end) == "\r") return "ends with a carriage return, which is left of a CRLF line ending";
    if (secret.find_first_not_of(" \t\r\n", end) == secret.npos) return "ends with blank lines or a line break";
    return "has several lines";
  }
  if (secret.ends_with(' ') || secret.ends_with('\t')) return "ends with spaces or tabs";
  if (secret.starts_with(' ') || secret.starts_with('\t')) return "begins with spaces or tabs";
  if (const std::optional<InvisibleCharacter> found = FindInvisibleCharacter(secret)) return "contains " + found->name;
  if (std::ranges::any_of(secret, absl::ascii_iscntrl)) return "contains control characters";
  return "";
}

std::string StrayCharacterWarning(std::string_view subject, std::string_view secret) {
  const std::string cause = DescribeStrayCharacters(secret);
  if (cause.empty()) return "";
  return absl::StrCat(std::string(subject), " ", cause,
                      ". Such characters count as part of it, so it will not match what you see or type. If you did "
                      "not intend that, remove them");
}

std::optional<InvisibleCharacter> FindInvisibleCharacter(std::string_view text) {
  for (size_t at = 0; at < text.size();) {
    uint32_t code = 0;
    const size_t length = DecodeMultiByte(text.substr(at), &code);
    if (length == 0) {
      if (text[at] == '\xa0') return InvisibleCharacter{at, absl::StrCat(kNoBreakSpace, " (byte A0 of Windows-1252)")};
      ++at;
      continue;
    }
    for (const InvisibleRange& range : kInvisibleRanges) {
      if (code < range.first || code > range.last) continue;
      const std::string digits = absl::AsciiStrToUpper(absl::StrCat(absl::Hex(code, absl::kZeroPad4)));
      return InvisibleCharacter{at, absl::StrCat(range.name, " (U+", digits, ")")};
    }
    at += length;
  }
  return std::nullopt;
}

std::string InvisibleCharacterAdvice(std::string_view line) {
  const std::optional<InvisibleCharacter> found = FindInvisibleCharacter(line);
  if (!found.has_value()) return "";
  return absl::StrCat("The line contains ", found->name,
                      ", which counts as part of a word: delete it, or replace it with an ordinary space");
}

std::string UpToInvisibleCharacter(std::string_view word) {
  const std::optional<InvisibleCharacter> found = FindInvisibleCharacter(word);
  return found.has_value() ? std::string(word.substr(0, found->offset)) + "..." : std::string(word);
}

}  // namespace skein::bus
