// The commands of sentinel-port that describe the cluster. tests/e2e/unsharded/test_sentinel.py compares their replies
// with those of Redis Sentinel.
#ifndef SKEIN_NODE_SENTINEL_SENTINEL_COMMANDS_H_
#define SKEIN_NODE_SENTINEL_SENTINEL_COMMANDS_H_

#include "node/api/call.h"
#include "node/sentinel/sentinel_view.h"

namespace skein::node {

// The caller has authorized the command. `view` knows the primary, except for SENTINEL CKQUORUM. SENTINEL has at least
// one argument, and may defer its reply.
void RunSentinel(Call& call, const SentinelView& view);
void RunSentinelInfo(Call& call, const SentinelView& view);
void RunSentinelRole(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_SENTINEL_SENTINEL_COMMANDS_H_
