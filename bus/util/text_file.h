// Normalizes hand-edited text files (directives, secrets, users), and rejects unsupported encodings. Thread-safe.
#ifndef SKEIN_BUS_UTIL_TEXT_FILE_H_
#define SKEIN_BUS_UTIL_TEXT_FILE_H_

#include <string>

#include "absl/status/status.h"

namespace skein::bus {

// Removes all UTF-8 byte-order marks (a concatenated file can have several), and converts CR LF and CR to LF. Returns
// InvalidArgument for UTF-16, UTF-32 and zero bytes. The message gives the remedy, but not the file name.
absl::Status CleanText(std::string* text);

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_TEXT_FILE_H_
