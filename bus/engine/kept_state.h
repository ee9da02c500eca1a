// Whether a node can go on from what it has persisted. An engine takes only such a state: what it could not read it
// would forget, and a node that has forgotten who it is, whom it knows or whom it has voted for harms its cluster.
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

// This node's own record, without a host name or a name that no peer could read: an older program took any. They are
// not missed, since every start says them anew.
absl::StatusOr<Record> ReadOwnRecord(const proto::NodeState& state);

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_KEPT_STATE_H_
