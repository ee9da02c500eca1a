// What the parts of a FlowReceiver share. All of them run on the storage shard's home loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONTEXT_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONTEXT_H_

#include "node/replication/receive/flow_machine.h"

namespace skein::node {

class FlowReceiver;
class LoopReplication;
class ShardHost;
struct FlowStatus;

struct FlowContext {
  LoopReplication* loop;
  ShardHost* host;
  FlowStatus* status;
  const flow::Link* link;
  FlowReceiver* receiver;  // takes the outcomes of effects, and may reset any part before it returns
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_CONTEXT_H_
