// A connection attempt to an address from an operator, a seed or an unknown node, until the peer has identified itself.
#ifndef SKEIN_BUS_GOSSIP_HANDSHAKE_H_
#define SKEIN_BUS_GOSSIP_HANDSHAKE_H_

#include <cstdint>
#include <string>

#include "bus/state/ids.h"
#include "bus/state/node.h"

namespace skein::bus {

struct Handshake {
  NodeId shown_id;  // for CLUSTER NODES until the real one is known
  NodeId id;        // as announced by the peer; empty if only its address is known
  std::string ip;
  uint16_t port = 0, bus_port = 0;
  int64_t until_ms = 0;
  bool meet = false;  // started by CLUSTER MEET on this node
  bool seed = false;  // started by a seed, so one of the two nodes must be new (seeds.cc)
  OutLink out;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_HANDSHAKE_H_
