// Carries out the steps by which a replica removes the records that its primary lacks. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_LOG_CUT_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_LOG_CUT_H_

#include "node/replication/receive/flow_context.h"

namespace skein::node {

// Background work that this function starts may outlive the FlowReceiver.
void RunCutEffect(const FlowContext& context, const flow::CutEffect& effect);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_LOG_CUT_H_
