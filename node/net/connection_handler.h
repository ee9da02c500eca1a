#ifndef SKEIN_NODE_NET_CONNECTION_HANDLER_H_
#define SKEIN_NODE_NET_CONNECTION_HANDLER_H_

#include <cstddef>
#include <span>
#include <string_view>

#include "node/net/client_session.h"

namespace skein::node {

// What a loop does with the requests of its sessions.
class ConnectionHandler {
 public:
  struct Input {
    const ClientSession* session;
    std::string_view bytes;
  };

  // These inputs, each of which begins with a command, are about to be passed to OnInput. Has no visible effect.
  virtual void Anticipate(std::span<const Input> inputs) = 0;
  // Executes the complete commands in the input until the session is parked. Returns the number of bytes consumed.
  virtual size_t OnInput(ClientSession& s, char* data, size_t size) = 0;
  // Called when the session closes, to cancel its waits and subscriptions.
  virtual void OnClose(ClientSession& s) = 0;
  // The session is about to move to another loop, or has come from one.
  virtual void OnLeave(ClientSession& s) = 0;
  virtual void OnArrive(ClientSession& s) = 0;

 protected:
  ~ConnectionHandler() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CONNECTION_HANDLER_H_
