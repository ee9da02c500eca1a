// What flows report to their node. Any thread, unless stated otherwise.
#ifndef SKEIN_NODE_REPLICATION_FLOW_EVENTS_H_
#define SKEIN_NODE_REPLICATION_FLOW_EVENTS_H_

#include "node/config/config.h"
#include "node/replication/role/role_messages.h"

namespace skein::node {

class FlowEvents {
 public:
  // A flow has changed its state, or its storage shard has been replaced.
  virtual void OnFlowChanged() = 0;
  // A replica has acknowledged records.
  virtual void OnAck() = 0;
  // This node is about to answer a probe with a promise (bus::LeasePromise).
  virtual void OnLeasePromise() = 0;
  virtual void OnAnswer(const role::Answered& answer) = 0;
  // The peer has a different number of storage shards or databases.
  virtual void OnOtherShape(const Upstream& peer, DataShape shape) = 0;
  // Loop 0. The snapshots of such a peer have arrived. Returns whether the data set is being replaced to fit them.
  virtual bool OnOtherShapeStaged(DataShape shape) = 0;
  // Loop 0. The loop is closing its flows for shutdown.
  virtual void OnStopping() = 0;

 protected:
  ~FlowEvents() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_FLOW_EVENTS_H_
