// What each node reports about itself, for `skein-admin status` and `doctor`.
#ifndef SKEIN_OPS_ADMIN_NODE_STATUS_H_
#define SKEIN_OPS_ADMIN_NODE_STATUS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "ops/admin/base/cluster_map.h"

namespace skein::admin {

// The Access timeout for status queries. A node that takes longer to answer is not worth waiting for.
inline constexpr std::chrono::seconds kStatusTimeout{3};

struct NodeStatus {
  enum class State : uint8_t { kDown, kSilent, kLoading, kUp };

  Address address;
  State state = State::kSilent;
  absl::Status error;
  std::string loaded_percent;  // while loading, if known
  std::string name, zone;      // set for an unreachable node, if the caller has learned them from another node

  // The rest is set only for a node that is up.
  std::string id;
  std::string run_id;
  std::string own_zone;
  bool unsharded = false;
  bool primary = false;
  bool witness = false;  // also counts as a primary
  bool no_failover = false;
  std::string primary_id;
  bool following = false;  // a replica whose link is up
  int64_t offset = 0;
  Slots slots;
  Slots migrating;  // key by key
  Slots importing;
  int64_t keys = 0;
  int64_t memory = 0;
  int64_t clients = 0;
  int64_t ops_per_second = 0;
  int links_out = 0;
  int links_in = 0;
  int64_t epoch = 0;
  std::string cluster_id;
  std::string cluster_state;
  std::string quorum_state;  // of write-commit quorum; empty if it is off
  bool in_memory = false;    // the node holds a copy that ends with its process
  bool unattended = false;   // the node has write-commit in-sync
  bool out_of_sync = false;  // the shard uses write-commit quorum, and this node is not an in-sync copy
  std::string stopped;       // why write-commit quorum keeps the node from serving
  bool clients_failing = false;
  bool slow_commits = false;
  std::string standby_role;  // empty if the cluster has never had a standby role
  int64_t standby_lag_ms = 0;
  bool standby_following = false;

  bool up() const { return state == State::kUp; }
  // With write-commit in-sync, a replica that is never promoted does not become an in-sync copy.
  bool awaits_admission() const { return out_of_sync && !(unattended && no_failover); }
};

// Asks several nodes at a time. The results are in the order of `addresses`.
std::vector<NodeStatus> ReadNodeStatuses(const std::vector<Address>& addresses, const Access& access);
// Like ReadNodeStatuses, but without links and open slots. Only one node is asked for CLUSTER NODES, so the traffic is
// linear in the number of nodes.
std::vector<NodeStatus> ReadNodeHealth(const std::vector<Address>& addresses, const Access& access);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_NODE_STATUS_H_
