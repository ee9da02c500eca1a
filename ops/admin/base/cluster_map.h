// The nodes, roles and slots of a Skein, Redis or Valkey cluster, as one node sees them.
#ifndef SKEIN_OPS_ADMIN_BASE_CLUSTER_MAP_H_
#define SKEIN_OPS_ADMIN_BASE_CLUSTER_MAP_H_

#include <bitset>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/access.h"

namespace skein::admin {

inline constexpr int kSlots = 16384;
using Slots = std::bitset<kSlots>;

struct SlotRange {
  int first, last;
};
std::vector<SlotRange> RangesOf(const Slots& slots);
// "0-99 200", or "none".
std::string RangesText(const Slots& slots);

struct Node {
  std::string id;
  Address address;
  Address announced;       // differs from `address` only for the sole node of a Cluster
  std::string hostname;    // empty unless announced
  std::string primary_id;  // empty for a primary
  Slots slots;
  Slots migrating;           // key by key; known only of `myself`
  Slots importing;           // likewise
  bool myself = false;       // the node that was asked
  bool failed = false;       // flagged fail or noaddr
  bool witness = false;      // cluster-witness: a primary that never has slots
  bool no_failover = false;  // cluster-replica-no-failover

  bool open_slots() const { return migrating.any() || importing.any(); }
  bool is_primary() const { return primary_id.empty(); }
  // The ID of its primary, or its own.
  const std::string& shard() const { return is_primary() ? id : primary_id; }
};

struct ClusterMap {
  // False for a server without cluster mode. It appears as the only node: a primary with all slots, whose ID is its
  // address, even if it replicates another server.
  bool clustered = true;
  std::vector<Node> nodes;  // ordered by address; without nodes in handshake

  // From the text of CLUSTER NODES, which `asked` gave. Internal if it is malformed.
  static absl::StatusOr<ClusterMap> Parse(std::string_view text, const Address& asked);
  static ClusterMap Single(const Address& address);

  // The pointers are into `nodes`; null if there is no such node.
  const Node* Find(std::string_view id) const;
  const Node* Myself() const;
  const Node* Owner(int slot) const;
  // Includes empty primaries, unless they have failed or are witnesses.
  std::vector<const Node*> Primaries() const;
  std::vector<const Node*> ReplicasOf(std::string_view id) const;
  // The nodes that a user may mean by HOST:PORT, or by at least 6 leading characters of an ID.
  std::vector<const Node*> Named(std::string_view name) const;
  Slots Assigned() const;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_CLUSTER_MAP_H_
