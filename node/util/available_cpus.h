// How many CPUs the process can keep busy.
#ifndef SKEIN_NODE_UTIL_AVAILABLE_CPUS_H_
#define SKEIN_NODE_UTIL_AVAILABLE_CPUS_H_

#include <cstdint>
#include <optional>
#include <string>

namespace skein::node {

// The lowest CPU quota of the process's cgroup and its ancestors, rounded up to whole CPUs; nothing if none has a
// quota. Reads several files of /proc and /sys below `root`. Any thread.
std::optional<uint32_t> CgroupCpuQuota(const std::string& root = "");

// The number of CPUs in the calling thread's affinity mask, or CgroupCpuQuota() if that is lower. At least 1.
uint32_t AvailableCpus(const std::string& root = "");

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_AVAILABLE_CPUS_H_
