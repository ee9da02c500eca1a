// The control groups whose limits apply to the process.
#ifndef SKEIN_NODE_UTIL_CGROUP_H_
#define SKEIN_NODE_UTIL_CGROUP_H_

#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

struct Cgroup {
  std::string folder;
  bool v2 = false;
};

// The process's cgroup and its ancestors, in the v2 hierarchy and in the v1 hierarchy of `controller` ("memory",
// "cpu"). Some folders may not exist: a container sees its own group at the mount point. Reads /proc/self/cgroup below
// `root`. Any thread.
std::vector<Cgroup> EnclosingCgroups(std::string_view controller, const std::string& root);

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_CGROUP_H_
