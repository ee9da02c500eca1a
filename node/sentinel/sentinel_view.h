// The topology of an unsharded cluster in the terms of Redis Sentinel. Pure functions.
#ifndef SKEIN_NODE_SENTINEL_SENTINEL_VIEW_H_
#define SKEIN_NODE_SENTINEL_SENTINEL_VIEW_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

// Which of a node's addresses a client is given.
struct AddressChoice {
  bool hostname = false, ipv6 = false, tls = false;
  std::string own_ip = "";  // used until this node has learned its address from a peer
  auto operator<=>(const AddressChoice&) const = default;
};

struct SentinelInstance {
  const bus::TopologyNode* node;
  std::string host;
  uint16_t port;
  bool down;  // s_down: clients should not use it

  std::string address() const;  // host:port
};

// Points into the topology that it was made from.
struct SentinelView {
  std::optional<SentinelInstance> primary;
  std::vector<SentinelInstance> replicas;
  std::vector<SentinelInstance> sentinels;  // other than this node
  uint32_t voters = 0, reached_voters = 0;
  uint32_t usable_voters = 0;                    // reached, and able to save a vote
  const bus::TopologyNode* candidate = nullptr;  // the best replica for a coordinated failover

  uint32_t majority() const { return voters / 2 + 1; }
  // Whether this node would learn of an election.
  bool reaches_majority() const { return reached_voters >= majority(); }
  bool can_elect() const { return usable_voters >= majority(); }
  // False if another primary may have been elected without this node's knowledge. Clients must then ask elsewhere.
  bool knows_primary() const {
    return primary.has_value() && (!primary->down || (!primary->node->myself && reaches_majority()));
  }
};

// `topology` is null while the node starts. `serving`: this node serves as the primary.
SentinelView MakeSentinelView(const bus::Topology* topology, bool serving, const AddressChoice& choice);

struct SentinelEvent {
  std::string channel, message;
};
std::vector<SentinelEvent> SentinelEventsBetween(const SentinelView& before, const SentinelView& now,
                                                 std::string_view primary_name);

}  // namespace skein::node

#endif  // SKEIN_NODE_SENTINEL_SENTINEL_VIEW_H_
