// Reading and replacing the text files that people edit: configuration and ACL files.
#ifndef SKEIN_NODE_CONFIG_TEXT_FILES_H_
#define SKEIN_NODE_CONFIG_TEXT_FILES_H_

#include <istream>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::node {

// Both accept a byte-order mark and any line endings, and refuse more than 16 MiB. `what` names the kind of file in
// errors, such as "configuration file".
absl::StatusOr<std::string> ReadText(std::istream& in, const std::string& name);
absl::StatusOr<std::string> ReadTextFile(const std::string& path, std::string_view what);

// If `line` contains a no-break space or a similar character, adds a note about that character to `error`.
absl::Status WithInvisibleCause(const absl::Status& error, std::string_view line);

// Replaces the file in one step, durably, and keeps its mode. A new file is readable only by its owner.
absl::Status ReplaceTextFile(const std::string& path, std::string_view text);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_TEXT_FILES_H_
