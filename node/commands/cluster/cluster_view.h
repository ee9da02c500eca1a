// What a topology looks like to a client: CLUSTER NODES, SLOTS, SHARDS, INFO. Pure functions of the snapshot.
// Source: the Redis 7.2 documentation of these commands.
#ifndef SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_VIEW_H_
#define SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_VIEW_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "bus/api/topology.h"
#include "bus/runtime/bus.h"
#include "node/resp/reply.h"

namespace skein::node {

// How a client is told where a node is. While a node does not know its own address (from cluster-announce-ip or from
// others), that is empty, as in Redis: the client stays with the one that it dialled.
struct EndpointView {
  std::string_view preferred = "ip";  // cluster-preferred-endpoint-type
  bool tls = false;                   // the client came by TLS: it gets TLS ports
  bool ipv6 = false;                  // likewise
};

// One line of CLUSTER NODES with its line break; `with_slots`: as NODES prints it (REPLICAS leaves them out).
std::string NodeLine(const bus::Topology& topology, bus::NodeIndex index, const EndpointView& view, bool with_slots);
std::string NodesText(const bus::Topology& topology, const EndpointView& view);
void ReplySlots(const bus::Topology& topology, const EndpointView& view, ReplyWriter* reply);
void ReplyShards(const bus::Topology& topology, const EndpointView& view, ReplyWriter* reply);
// `serves` false: the cluster may be well, but this node does not answer yet.
std::string InfoText(const bus::Topology& topology, const bus::BusStats& stats, bool serves,
                     std::string_view commit_mode);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_VIEW_H_
