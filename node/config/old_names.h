// Invalid node names, seeds and addresses that the first release accepted. They are now rejected, but a node that has
// had one since that release must still start.
#ifndef SKEIN_NODE_CONFIG_OLD_NAMES_H_
#define SKEIN_NODE_CONFIG_OLD_NAMES_H_

#include <string>
#include <vector>

#include "node/config/config.h"

namespace skein::node {

// Removes such values if the node was created by the first release, or is standalone and so never announces them. A
// wildcard cluster-announce-ip is removed on any node. Adds a warning for each value. Reads the cluster state in `dir`.
void DropOldNames(Config* config, std::vector<std::string>* warnings);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_OLD_NAMES_H_
