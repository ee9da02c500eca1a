#include "node/util/available_memory.h"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <optional>
#include <string_view>

#include "node/util/cgroup.h"
#include "storage/base/address_space.h"

namespace skein::node {
namespace {

// Reads a line such as "VmRSS:  1234 kB", in bytes.
std::optional<size_t> ReadKilobyteField(const std::string& path, std::string_view name) {
  std::ifstream file(path);
  size_t kilobytes = 0;
  for (std::string word; file >> word;) {
    if (word == name && file >> kilobytes) return kilobytes << 10;
  }
  return std::nullopt;
}

size_t CgroupMemoryLimit(const std::string& root) {
  size_t lowest = SIZE_MAX;
  for (const Cgroup& group : EnclosingCgroups("memory", root)) {
    // Beyond memory.high, the kernel throttles a process that has no swap almost to a standstill.
    for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      std::ifstream file(group.folder + name);
      if (size_t limit = 0; file >> limit) lowest = std::min(lowest, limit);
    }
    // With cgroup v1, this also covers the parents that a container cannot see.
    std::ifstream stat(group.folder + "/memory.stat");
    size_t value = 0;
    for (std::string name; !group.v2 && stat >> name >> value;) {
      if (name == "hierarchical_memory_limit") lowest = std::min(lowest, value);
    }
  }
  return lowest;
}

size_t PhysicalMemory() {
  return static_cast<size_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

}  // namespace

size_t SystemMemory() {
  thread_local size_t bytes = 0;
  thread_local std::chrono::steady_clock::time_point next_read;
  if (const auto now = std::chrono::steady_clock::now(); now >= next_read) {
    bytes = std::min(PhysicalMemory(), CgroupMemoryLimit(""));
    next_read = now + std::chrono::seconds(1);
  }
  return bytes;
}

size_t ContainerMemory() {
  const size_t limit = SystemMemory();
  return limit < PhysicalMemory() ? limit : 0;
}

bool IsInMemory(const std::string& dir) {
  struct statfs system {};
  return statfs(dir.c_str(), &system) == 0 && (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
}

size_t AvailableMemory(const std::string& root) {
  size_t available = ReadKilobyteField(root + "/proc/meminfo", "MemAvailable:").value_or(PhysicalMemory());
  if (const size_t limit = CgroupMemoryLimit(root); limit != SIZE_MAX) {
    const size_t used = ReadKilobyteField(root + "/proc/self/status", "VmRSS:").value_or(0);
    available = std::min(available, limit - std::min(limit, used));
  }
  return std::min(available, storage::MeasureAddressSpace());
}

}  // namespace skein::node
