// Recognizes CLUSTER DELSLOTS followed by CLUSTER ADDSLOTS of the same slots in a transaction, as sent by
// `redis-cli --cluster fix`. Pure.
//
// The bus saves and announces each change by itself. If the pair were executed on the owner of the slots, the whole
// cluster would be down between the two commands, although together they change nothing.
#ifndef SKEIN_NODE_DISPATCH_SLOT_REASSIGNMENT_H_
#define SKEIN_NODE_DISPATCH_SLOT_REASSIGNMENT_H_

#include "bus/api/topology.h"
#include "node/shards/shard_work.h"

namespace skein::node {

// Whether `first` deletes slots that this node owns, and `second` adds them again with the same arguments.
// Returns false for invalid arguments, so that the commands report them.
bool ReassignsOwnSlots(const bus::Topology& topology, const QueuedCall& first, const QueuedCall& second);

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_SLOT_REASSIGNMENT_H_
