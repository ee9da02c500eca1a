#ifndef SKEIN_NODE_DISPATCH_SENTINEL_HANDLER_H_
#define SKEIN_NODE_DISPATCH_SENTINEL_HANDLER_H_

#include "node/api/call.h"
#include "node/net/client_session.h"

namespace skein::node {

// Serves the sessions of sentinel-port (node/sentinel).
class SentinelHandler {
 public:
  // Appends the reply to the session's output, or defers it.
  virtual void Execute(ClientSession& s, Args argv) = 0;
  // The session is ending.
  virtual void Forget(ClientSession& s) = 0;

 protected:
  ~SentinelHandler() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_SENTINEL_HANDLER_H_
