// Validates the saved state. The engine starts only from a fully readable one, because a node that has lost its ID, its
// members or its votes endangers the cluster.
#ifndef SKEIN_BUS_ENGINE_KEPT_STATE_H_
#define SKEIN_BUS_ENGINE_KEPT_STATE_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::proto {
class NodeState;
}

namespace skein::bus {

struct Record;  // bus/state/node.h

// InvalidArgument says which part cannot be read, and why.
absl::Status CheckState(const proto::NodeState& state);

// This node's record. An invalid hostname or node name, which older releases accepted, is removed. Both are set again
// at every start.
absl::StatusOr<Record> ReadOwnRecord(const proto::NodeState& state);

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_KEPT_STATE_H_
