// Scanning and writing canonical JSON text (see README.md). The scanners do not validate it.
#ifndef SKEIN_STORAGE_MODULES_JSON_TEXT_H_
#define SKEIN_STORAGE_MODULES_JSON_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace skein::storage::json {

// Levels of arrays and objects that a command may create. Redis loads no more, while Valkey's files may have one more.
inline constexpr size_t kMaxDepth = 127;
inline constexpr size_t kMaxLoadedDepth = 128;
inline constexpr size_t kMaxDocumentBytes = size_t{512} << 20;
inline constexpr std::string_view kTooDeep = "the JSON document would be nested more than 127 levels deep";
inline constexpr std::string_view kTooLarge = "the JSON document would be larger than 512 MiB";

// The scanners read nothing from `limit` on, and return it if they reach it.
// The end of the string or value that starts at `at`.
const char* SkipString(const char* at, const char* limit);
const char* SkipValue(const char* at, const char* limit);
// From the start of an item (an element or member), passes up to *commas separators of its container, and subtracts
// them. Returns the start of the next item, or else the position of the closing bracket.
const char* SkipItems(const char* at, const char* limit, uint32_t* commas);
// From the start of a member or of a closing bracket, finds the value with this escaped name, or returns null. Adds the
// members that it passes to *position.
const char* FindMember(const char* at, const char* limit, std::string_view name, uint32_t* position);
// 0 for a scalar.
size_t DepthOf(std::string_view text);

// "Escaped" text is the content of a canonical string, without the quotes.
inline bool NeedsEscape(char c) { return static_cast<unsigned char>(c) < 0x20 || c == '"' || c == '\\'; }
void AppendEscaped(std::string_view bytes, std::string* out);
void AppendUnescaped(std::string_view escaped, std::string* out);

struct StringPrefix {
  size_t escaped, unescaped;  // sizes
};
// The longest prefix of at most `most` bytes that does not end within a character or escape sequence.
StringPrefix PrefixOf(std::string_view escaped, size_t most);

// The text between brackets or quotes.
inline std::string_view Inside(std::string_view text) { return text.substr(1, text.size() - 2); }

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_TEXT_H_
