// The types that the wire format shares with FlowMachine, which depends on neither storage nor the rest of the node.
#ifndef SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_
#define SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_

#include <cstdint>

namespace skein::node {

// What a replica knows of one of its flows. A state's name is what INFO shows.
enum class FlowState : uint8_t { kConnect, kConnecting, kHandshake, kSync, kConnected };

// See LogsyncRequest.
enum class LogsyncRequestKind : uint8_t {
  kWhole,     // it has what its log says
  kPart,      // what it has is a part of a snapshot, nothing of it counts
  kAsk,       // it only wants to be told what the log here is
  kFailover,  // it is this node's primary, and asks it to take over if its log reaches `end`
};

// See LogsyncAnswer.
enum class LogsyncAnswerKind : uint8_t {
  kContinue,  // records from the replica's end on
  kFull,      // a snapshot, then records
  kParted,    // nothing more: the replica has records past `common` that this log has not. It comes back without them
  kShape,     // nothing more: the data set here has other numbers of shards or databases. It comes back with these
  kKnows,     // nothing more: where this log ends, and its history; it was asked for nothing else
};

// The LSNs in a kAck or kAsk frame.
struct AckPayload {
  uint64_t received = 0, durable = 0;
  bool in_memory = false;  // the copy confirms what it has applied; needs Capability::kMemoryCopies of the primary

  // What counts for a quorum commit.
  uint64_t confirmed() const { return in_memory ? received : durable; }
  bool operator==(const AckPayload&) const = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_
