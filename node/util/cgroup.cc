#include "node/util/cgroup.h"

#include <fstream>

namespace skein::node {

std::vector<Cgroup> EnclosingCgroups(std::string_view controller, const std::string& root) {
  std::vector<Cgroup> groups;
  std::ifstream file(root + "/proc/self/cgroup");
  // A line is "0::/path" for v2, or such as "3:cpu,cpuacct:/path" for v1.
  for (std::string line; std::getline(file, line);) {
    const size_t first = line.find(':');
    const size_t second = line.find(":/");
    if (second == std::string::npos || second == first) continue;
    const bool v2 = line.starts_with("0::/");
    const std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
    if (!v2 && controllers.find("," + std::string(controller) + ",") == std::string::npos) continue;
    // Controllers that share a v1 hierarchy each have a symbolic link to it.
    const std::string mount = root + "/sys/fs/cgroup" + (v2 ? "" : "/" + std::string(controller));
    for (std::string path = mount + line.substr(second + 1); path.size() >= mount.size();
         path.resize(path.rfind('/'))) {
      groups.push_back({.folder = path, .v2 = v2});
    }
  }
  return groups;
}

}  // namespace skein::node
