// Which commands wait while the node expects the shared state (README.md). Any thread.
#ifndef SKEIN_NODE_CATALOG_COMMAND_WAIT_H_
#define SKEIN_NODE_CATALOG_COMMAND_WAIT_H_

#include <cstdint>

#include "node/api/call.h"
#include "node/api/command.h"
#include "node/api/node.h"
#include "node/config/config.h"

namespace skein::node {

// Whether this command is to be tried again later, because it would now fail, make a change that the cluster's
// state then replaces, or publish to a login that has been revoked. Its arity must have been checked. `monitored` says
// that some client has sent MONITOR.
bool AwaitsSharedState(Node& node, const CommandSpec& spec, Args argv, bool monitored);

// Whether no revocation can have been acknowledged without this node. Otherwise writes wait.
bool KnowsCurrentUsers(Node& node, int64_t now_ms);

// Whether the cluster's state may have a value for one of the directives of this CONFIG SET.
bool NamesSharedSetting(const Config& config, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_COMMAND_WAIT_H_
