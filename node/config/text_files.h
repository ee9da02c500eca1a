// What configuration files and ACL files have in common.
#ifndef SKEIN_NODE_CONFIG_TEXT_FILES_H_
#define SKEIN_NODE_CONFIG_TEXT_FILES_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein::node {

// The limit of storage::ReadTextFile for these files.
inline constexpr size_t kMaxTextFileBytes = size_t{16} << 20;

// If `line` contains a no-break space or a similar character, adds a note about that character to `error`.
absl::Status WithInvisibleCause(const absl::Status& error, std::string_view line);

// Replaces the file in one step, durably, and keeps its mode. A new file is readable only by its owner.
absl::Status ReplaceTextFile(const std::string& path, std::string_view text);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_TEXT_FILES_H_
