// Text files that people write: directives, secrets, users. Editors save them in many ways; this brings the harmless
// ones to one form, and names the others. Pure functions, any thread.
#ifndef SKEIN_BUS_UTIL_TEXT_FILE_H_
#define SKEIN_BUS_UTIL_TEXT_FILE_H_

#include <string>

#include "absl/status/status.h"

namespace skein::bus {

// Removes byte-order marks of UTF-8 (each part of a file that was put together may have one), and turns the line ends
// CR LF and CR into LF. InvalidArgument for UTF-16, UTF-32 and zero bytes, which no text has: the message says what it
// is and what to do, without the file's name.
absl::Status CleanText(std::string* text);

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_TEXT_FILE_H_
