// The types that the wire format shares with FlowMachine, which depends on neither storage nor the rest of the node.
#ifndef SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_
#define SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_

#include <cstdint>

namespace skein::node {

// What a replica knows of one of its flows. A state's name is what INFO shows.
enum class FlowState : uint8_t { kConnect, kConnecting, kHandshake, kSync, kConnected };

// See LogsyncRequest.
enum class LogsyncRequestKind : uint8_t {
  kWhole,     // The sender has all the data that its log describes.
  kPart,      // The sender has only part of a snapshot, so none of its data is usable.
  kAsk,       // The sender only asks for the end and the history of this node's log.
  kFailover,  // The sender is this node's primary, and asks this node to take over if the local log reaches `end`.
};

// See LogsyncAnswer.
enum class LogsyncAnswerKind : uint8_t {
  kContinue,  // Records follow, starting at the end of the replica's log.
  kFull,      // A snapshot follows, and then records.
  // No data follows. The replica has records past `common` that this log lacks. It removes them and reconnects.
  kParted,
  // No data follows. This node has a different number of storage shards or databases, and the replica reconnects with
  // this node's numbers.
  kShape,
  kKnows,  // No data follows. This is the answer to kAsk, and gives the end and the history of this log.
};

// The LSNs in a kAck or kAsk frame.
struct AckPayload {
  uint64_t received = 0, durable = 0;
  bool in_memory = false;  // the copy confirms records that it has not synced

  // Returns the LSN that counts for a quorum commit.
  uint64_t confirmed() const { return in_memory ? received : durable; }
  bool operator==(const AckPayload&) const = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_FLOW_TYPES_H_
