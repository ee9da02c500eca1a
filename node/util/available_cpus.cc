#include "node/util/available_cpus.h"

#include <sched.h>

#include <algorithm>
#include <fstream>

#include "node/util/cgroup.h"

namespace skein::node {
namespace {

std::optional<uint32_t> QuotaOf(const Cgroup& group) {
  // Microseconds. A group without a quota has "max" in v2, and -1 in v1.
  int64_t quota = 0;
  int64_t period = 0;
  if (group.v2) {
    std::ifstream(group.folder + "/cpu.max") >> quota >> period;
  } else {
    std::ifstream(group.folder + "/cpu.cfs_quota_us") >> quota;
    std::ifstream(group.folder + "/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<uint32_t>(std::min<int64_t>((quota - 1) / period + 1, UINT32_MAX));
}

}  // namespace

std::optional<uint32_t> CgroupCpuQuota(const std::string& root) {
  std::optional<uint32_t> lowest;
  for (const Cgroup& group : EnclosingCgroups("cpu", root)) {
    if (const std::optional<uint32_t> quota = QuotaOf(group)) lowest = std::min(*quota, lowest.value_or(*quota));
  }
  return lowest;
}

uint32_t AvailableCpus(const std::string& root) {
  cpu_set_t set;
  if (sched_getaffinity(0, sizeof set, &set) != 0) return 1;
  const auto allowed = static_cast<uint32_t>(CPU_COUNT(&set));
  return std::min(allowed, CgroupCpuQuota(root).value_or(allowed));
}

}  // namespace skein::node
