// Which directives the nodes of a cluster normally have in common.
#ifndef SKEIN_NODE_CONFIG_COMMON_DIRECTIVES_H_
#define SKEIN_NODE_CONFIG_COMMON_DIRECTIVES_H_

#include "node/config/directives.h"

namespace skein::node {

// False for addresses, names, paths, secrets and a node's own role, for what CONFIG SET cannot change, and for
// appendonly and write-commit, which have their own procedures.
bool IsCommonDirective(const Directive& directive);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_COMMON_DIRECTIVES_H_
