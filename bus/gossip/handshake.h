// An address that an operator or a stranger gave, until the node behind it has proven itself.
#ifndef SKEIN_BUS_GOSSIP_HANDSHAKE_H_
#define SKEIN_BUS_GOSSIP_HANDSHAKE_H_

#include <cstdint>
#include <string>

#include "bus/state/ids.h"
#include "bus/state/node.h"

namespace skein::bus {

struct Handshake {
  NodeId shown_id;  // for CLUSTER NODES until the real one is known
  NodeId id;        // as the stranger said; empty if an operator gave only the address
  std::string ip;
  uint16_t port = 0, bus_port = 0;
  int64_t until_ms = 0;
  bool meet = false;  // by an operator here
  bool seed = false;  // by a seed: adopted only if one of us is fresh (see seeds.cc)
  OutLink out;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_HANDSHAKE_H_
