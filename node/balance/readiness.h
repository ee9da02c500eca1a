// Whether a node's data is synchronized, so that a rolling update or an eviction may stop the next node. Pure.
#ifndef SKEIN_NODE_BALANCE_READINESS_H_
#define SKEIN_NODE_BALANCE_READINESS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "bus/api/topology.h"

namespace skein::node {

struct ReplicationState {
  bool has_data = false;       // it follows a primary and has a complete copy
  bool linked = false;         // every storage shard is connected to that primary
  bool was_linked = false;     // at some time since the process started
  bool never_in_sync = false;  // its primary does not wait for it, because it is never promoted
  // cluster-replicas, if this node automatically becomes the replica of a primary that has too few.
  std::optional<uint32_t> fills_up_to;
};

// Empty if the node is synchronized. A spare node counts as synchronized while every shard is complete without it.
std::string_view WhyNotSynchronized(const bus::Topology& cluster, const ReplicationState& state);

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_READINESS_H_
