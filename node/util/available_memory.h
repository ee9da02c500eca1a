// How much more memory the process can use before an allocation fails or the kernel kills it.
#ifndef SKEIN_NODE_UTIL_AVAILABLE_MEMORY_H_
#define SKEIN_NODE_UTIL_AVAILABLE_MEMORY_H_

#include <cstddef>
#include <string>

namespace skein::node {

// The smallest number of bytes left under the machine's memory, the limits of the process's cgroup and its ancestors,
// RLIMIT_DATA and RLIMIT_AS. Reads several files of /proc and /sys below `root`. Any thread.
size_t AvailableMemory(const std::string& root = "");

// The machine's memory, or the limit of the cgroup or an ancestor if that is lower. Up to a second old. Any thread.
size_t SystemMemory();
// The same if the limit is that of a cgroup; otherwise 0.
size_t ContainerMemory();
// Whether the directory is on a tmpfs, whose files count against that limit.
bool IsInMemory(const std::string& dir);

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_AVAILABLE_MEMORY_H_
