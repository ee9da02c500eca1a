// The default of maxmemory, which follows from the memory limit of the node's container. Pure.
#ifndef SKEIN_NODE_CONFIG_DEFAULT_MAXMEMORY_H_
#define SKEIN_NODE_CONFIG_DEFAULT_MAXMEMORY_H_

#include <cstdint>
#include <string>

#include "node/config/config.h"

namespace skein::node {

// Records the container's limit in bytes (0: none), and derives maxmemory from it unless that directive has been set.
void SetContainerMemory(uint64_t limit, Config* config);
// The log message for a configuration whose maxmemory is derived.
std::string DescribeDefaultMaxmemory(const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_DEFAULT_MAXMEMORY_H_
