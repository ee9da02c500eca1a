// The order in which a node sets up its outbound links when their TLS handshakes have to take turns.
#ifndef SKEIN_BUS_API_DIAL_PRIORITY_H_
#define SKEIN_BUS_API_DIAL_PRIORITY_H_

#include <cstdint>

namespace skein::bus {

enum class DialPriority : uint8_t {
  kShard,   // The peer belongs to this node's shard, or votes in its configuration.
  kUrgent,  // A failover or an operator may be waiting for the result, as when a link has just broken.
  kVoter,
  kMember,
  kBackground,  // The peer is probably down, or the link replaces one that still works.
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_DIAL_PRIORITY_H_
