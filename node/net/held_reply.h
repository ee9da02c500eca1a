#ifndef SKEIN_NODE_NET_HELD_REPLY_H_
#define SKEIN_NODE_NET_HELD_REPLY_H_

#include <cstdint>

#include "storage/base/types.h"

namespace skein::node {

// How one reply behind a Barrier depends on one storage shard. A barrier may cover many replies, which can have
// different outcomes if the node is replaced (node/replies/reply_outcomes.h). See LogPoint for the fields.
struct HeldReply {
  uint64_t begin = 0, end = 0;  // in the session's output stream
  storage::Lsn need = 0, wrote_after = 0;
  uint64_t probe = 0;  // see Barrier
  uint16_t shard = 0, slot = storage::kNoSlot;
  bool write = false, wrote = false, only_logs = false;
  bool refusal = false;  // The command was refused. Only `begin` and `end` apply.
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_HELD_REPLY_H_
