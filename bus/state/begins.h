// The role in which a node starts.
#ifndef SKEIN_BUS_STATE_BEGINS_H_
#define SKEIN_BUS_STATE_BEGINS_H_

#include <cstdint>

#include "bus/api/engine.h"

namespace skein::bus {

// Only kPrimary generates new replication IDs at once. kReplica includes a node that was taking over, and one that must
// be elected again under write-commit quorum.
enum class Begins : uint8_t { kPrimary, kPrimaryWithReplicas, kReplica };
Begins BeginsAs(const proto::NodeState& state);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_BEGINS_H_
