// Cluster mode is the default, so a node started with the configuration file of a standalone Redis serves no keys. This
// file detects that case in order to explain it.
#ifndef SKEIN_NODE_CONFIG_ALONE_H_
#define SKEIN_NODE_CONFIG_ALONE_H_

#include "node/config/config.h"

namespace skein::node {

inline constexpr char kAlone[] =
    "this node is alone in its cluster and has no slots, so it serves no keys: 'cluster-enabled no' makes it a single "
    "server";

// Whether the directives and nodes.conf describe a cluster node without peers or slots. Has no side effects.
bool AloneWithoutSlots(const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_ALONE_H_
