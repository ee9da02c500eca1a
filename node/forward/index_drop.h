// Drops the shared search indexes after a flush through proxy-port, because the parts of a transaction cannot wait for
// the catalog.
#ifndef SKEIN_NODE_FORWARD_INDEX_DROP_H_
#define SKEIN_NODE_FORWARD_INDEX_DROP_H_

#include <future>

#include "absl/status/status.h"
#include "node/api/command.h"
#include "node/forward/forward_context.h"

namespace skein::node {

// Call it when the client's flush has succeeded. The result is not valid if there is nothing to drop.
std::future<absl::Status> DropFlushedIndexes(const ForwardContext& context, const ClientSession& s,
                                             const CommandSpec& flush);

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_INDEX_DROP_H_
