// Validates JSON text and makes it canonical. Any thread.
#ifndef SKEIN_STORAGE_MODULES_JSON_PARSE_H_
#define SKEIN_STORAGE_MODULES_JSON_PARSE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "storage/modules/json/number.h"
#include "storage/modules/json/text.h"

namespace skein::storage::json {

struct ParseOptions {
  size_t max_depth = kMaxDepth;
  // The precision of arrays that contain only floating-point numbers.
  std::optional<FloatFormat> float_arrays = std::nullopt;
  // Keeps the digits of a number that a double would change. Otherwise it is rounded, as RedisJSON does.
  bool exact_numbers = false;
};

// For text from files and logs, which a server has already accepted.
inline constexpr ParseOptions kStoredText{.max_depth = kMaxLoadedDepth, .exact_numbers = true};

// Exactly one of the two is empty.
struct Parsed {
  std::string_view text;   // a view of the input or of the buffer
  std::string_view error;  // static
};

inline constexpr std::string_view kNoParseMemory = "there is not enough memory to parse the JSON text";

Parsed Parse(std::string_view input, std::string* buffer, const ParseOptions& options = {});

// For an error of Parse that another server's valid document can cause, what that document is: "a JSON document
// with …". Empty if the text is malformed.
std::string_view UnsupportedDocument(std::string_view error);

// Temporary memory for each byte of a typical input.
inline constexpr size_t kParseMemoryFactor = 6;

bool IsUtf8(std::string_view bytes);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_PARSE_H_
