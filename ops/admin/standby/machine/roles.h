// The roles of two clusters, and what they mean together. ../README.md has the rules. Pure.
#ifndef SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLES_H_
#define SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLES_H_

#include <algorithm>
#include <cstdint>
#include <string>

namespace skein::admin {

inline constexpr char kPrimaryRole[] = "primary", kStandbyRole[] = "standby", kYieldingRole[] = "yielding";
// No switchover promotes the target while the yielding source has this note.
inline constexpr char kRevocableNote[] = "revocable";

struct ClusterRole {
  std::string cluster;  // its own ID
  int64_t serial = 0;   // 0: it has never been given a role
  std::string name = kPrimaryRole;
  int64_t generation = 0;
  std::string peer = "";
  int64_t cancelled = 0;  // It must not be promoted by a switchover of this generation or an earlier one.

  bool writable() const { return name == kPrimaryRole; }
  bool Follows(const ClusterRole& other) const { return name == kStandbyRole && peer == other.cluster; }
  bool YieldsTo(const ClusterRole& other) const { return name == kYieldingRole && peer == other.cluster; }
  // Whether a switchover has promoted the other cluster, and lacks only its last step.
  bool HasHandedOverTo(const ClusterRole& other) const {
    return YieldsTo(other) && other.writable() && other.peer == cluster && other.generation == generation;
  }

  // The next role, in the same generation.
  ClusterRole Become(const char* next) const { return {cluster, serial + 1, next, generation, peer, cancelled}; }
  // The next role, in a generation that neither cluster has had. No position from before is valid in it.
  ClusterRole Join(const char* next, const ClusterRole& other) const {
    return {cluster, serial + 1, next, std::max({generation, other.generation, other.cancelled}) + 1, other.cluster, 0};
  }
};

// Whether two clusters that have been linked both accept writes.
inline bool AreRivals(const ClusterRole& one, const ClusterRole& other) {
  return one.writable() && other.writable() && (one.peer == other.cluster || other.peer == one.cluster);
}

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLES_H_
