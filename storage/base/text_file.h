// Reads the text files that people save: configuration, users, secrets and AWS profiles. Any thread may call these.
#ifndef SKEIN_STORAGE_BASE_TEXT_FILE_H_
#define SKEIN_STORAGE_BASE_TEXT_FILE_H_

#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::storage {

// Returns the rest of the stream without its UTF-8 byte order mark. No other byte is changed, so a password in Latin-1
// means what it means to Redis. Returns InvalidArgument, with `name` in the message, if the stream cannot be read, is
// longer than `max_bytes`, or has a zero byte, which text never has.
absl::StatusOr<std::string> ReadText(std::istream& in, const std::string& name, size_t max_bytes);
// Calls ReadText for a file. `what` names its kind in errors, such as "ACL file". Returns NotFound if it does not
// exist, and FailedPrecondition if it cannot be opened for another reason.
absl::StatusOr<std::string> ReadTextFile(const std::string& path, std::string_view what, size_t max_bytes);

// Splits text at LF, CR LF and CR. The last line may be empty. A byte order mark at the start of a line, which remains
// when files are concatenated, is removed.
std::vector<std::string_view> SplitLines(std::string_view text);
// Returns the one value that the text of a file holds: all but its byte order mark and its final LF, CR LF or CR.
std::string ValueOfText(std::string_view text);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_TEXT_FILE_H_
