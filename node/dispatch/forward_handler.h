#ifndef SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_
#define SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_

#include <cstddef>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "node/dispatch/prepared.h"
#include "node/net/client_session.h"

namespace skein::node {

// With which another node opens a link. It is not in the command table.
inline constexpr std::string_view kLinkCommand = "PROXYLINK";

// Serves the sessions of proxy-port (node/forward).
class ForwardHandler {
 public:
  // Forwards, queues or refuses a command, or parks the session. Nothing: the command is to run on this node, and all
  // earlier ones have been answered. `input` begins with the command, and ends with what the client has sent so far.
  virtual std::optional<Outcome> Forward(ClientSession& s, const Prepared& p, Args argv, std::string_view input) = 0;
  // Whether this unknown command is another node's request for a link. Then it has been answered.
  virtual bool AcceptLink(ClientSession& s, Args argv) = 0;
  // A session with a relay has come from another loop.
  virtual void OnArrive(ClientSession& s) = 0;

 protected:
  ~ForwardHandler() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_
