// Keeps credentials out of everything that shows commands: the command logs (and so the console) and MONITOR.
#ifndef SKEIN_NODE_STATS_SECRETS_H_
#define SKEIN_NODE_STATS_SECRETS_H_

#include <string_view>
#include <vector>

#include "node/api/command.h"

namespace skein::node {

// Stands in for what a reader must not see.
inline constexpr std::string_view kRedacted = "(redacted)";

// Returns `argv` with "(redacted)" in place of the arguments that `spec.secrets` marks, even if the command has a
// syntax error. The result is a view of `argv` or of `*copy`. Any thread.
Args RedactSecrets(const CommandSpec& spec, Args argv, std::vector<std::string_view>* copy);

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_SECRETS_H_
