// Which members a node connects to first.
#ifndef SKEIN_BUS_GOSSIP_DIAL_ORDER_H_
#define SKEIN_BUS_GOSSIP_DIAL_ORDER_H_

#include <algorithm>

#include "bus/api/dial_priority.h"
#include "bus/gossip/handshake.h"
#include "bus/state/node.h"
#include "bus/state/table.h"

namespace skein::bus {

inline DialPriority DialPriorityOf(const Node& peer, const Node& self, const NodeTable& table) {
  const Node* const primary = self.record().primary() ? &self : table.Find(self.record().primary_id);
  const Record& shard = (primary != nullptr ? *primary : self).record();
  if (peer.record().shard_id == self.record().shard_id || std::ranges::count(shard.witnesses, peer.id()) != 0 ||
      (shard.configuration != nullptr && shard.configuration->HasVoter(peer.id()))) {
    return DialPriority::kShard;
  }
  if (peer.pfail) return DialPriority::kBackground;
  // A refused connection starts a quorum failover. The first attempt may still reach the process while it exits.
  if (peer.out.answered_ms != 0 && peer.out.failures <= 1) return DialPriority::kUrgent;
  // The first dials after a start precede the calculation of the voters.
  return peer.voter || !peer.record().claims.empty() ? DialPriority::kVoter : DialPriority::kMember;
}

// A seed can lead to every node of the cluster, so its addresses must not use up the urgent turns.
inline DialPriority DialPriorityOf(const Handshake& handshake) {
  return handshake.seed ? DialPriority::kVoter : DialPriority::kUrgent;
}

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_DIAL_ORDER_H_
