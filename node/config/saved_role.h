// Directives that contradict the role which nodes.conf records for this node.
#ifndef SKEIN_NODE_CONFIG_SAVED_ROLE_H_
#define SKEIN_NODE_CONFIG_SAVED_ROLE_H_

#include <string_view>

#include "absl/status/status.h"
#include "node/config/config.h"

namespace skein::node {

// Returns FailedPrecondition, with the remedy, on a conflict. Has no side effects, and ignores an unreadable file.
absl::Status CheckSavedRole(const Config& config);

// The error for cluster-witness in a directory that is in use. `holds` describes its contents.
absl::Status NotAWitness(const Config& config, std::string_view holds);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_SAVED_ROLE_H_
