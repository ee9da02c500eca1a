#ifndef SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_
#define SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_

#include <cstddef>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "node/dispatch/prepared.h"
#include "node/net/client_session.h"

namespace skein::node {

// The command with which another node opens a proxy link. It is not in the command table.
inline constexpr std::string_view kLinkCommand = "PROXYLINK";

// Serves the sessions of proxy-port (node/forward).
class ForwardHandler {
 public:
  // Forwards, queues or rejects a command, or parks the session. Returns nullopt if the command must run on this node;
  // all earlier ones have then been answered. `input` holds the command and all input received after it.
  virtual std::optional<Outcome> Forward(ClientSession& s, const Prepared& p, Args argv, std::string_view input) = 0;
  // If this unknown command is another node's request to open a link, or a query on an open link, answers the command
  // and returns true.
  virtual bool AcceptLink(ClientSession& s, Args argv) = 0;
  // Called when a session that has a relay arrives from another loop.
  virtual void OnArrive(ClientSession& s) = 0;

 protected:
  ~ForwardHandler() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_FORWARD_HANDLER_H_
