// Directives that contradict the role which nodes.conf records for this node.
#ifndef SKEIN_NODE_CONFIG_SAVED_ROLE_H_
#define SKEIN_NODE_CONFIG_SAVED_ROLE_H_

#include <string_view>

#include "absl/status/status.h"
#include "node/config/config.h"

namespace skein::node {

// FailedPrecondition with the remedy. Changes nothing, and ignores a file that it cannot read.
absl::Status CheckSavedRole(const Config& config);

// The refusal of cluster-witness for a directory that `holds` something.
absl::Status NotAWitness(const Config& config, std::string_view holds);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_SAVED_ROLE_H_
