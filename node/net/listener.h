// Accepts client connections and spreads them over the loops. Lives on loop 0.
#ifndef SKEIN_NODE_NET_LISTENER_H_
#define SKEIN_NODE_NET_LISTENER_H_

#include <sys/socket.h>
#include <uv.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "bus/api/topology.h"
#include "bus/tls/tls.h"
#include "node/net/client_placement.h"
#include "node/net/descriptor_budget.h"
#include "node/net/listen_socket.h"
#include "node/runtime/timer.h"

namespace skein::node {

class Listener {
 public:
  // Before the loop runs. `tls_context` gives the certificates for a new connection. `topology` gives
  // null outside a cluster.
  Listener(EventLoop* loop, ClientPlacement* placement, DescriptorBudget* budget,
           std::function<bus::TlsContextPtr()> tls_context, std::function<bus::TopologyPtr()> topology);
  // Accepts from these sockets from now on. Not after Stop.
  void SetSockets(const ListenSockets& sockets);
  // Takes who is there, without the event loop.
  void Accept() {
    for (const auto& watch : watches_) OnReadable(*watch);
  }
  // Stops accepting; the descriptors close at once, the handles when the loop next runs.
  void Stop() { SetSockets({}); }

 private:
  struct Watch {
    std::shared_ptr<const ListenSocket> socket;
    Listener* listener = nullptr;
    uv_poll_t poll;
    std::string address;  // the local address of all its connections; empty if it is bound to a wildcard
    int keepalive = -1;   // the tcp-keepalive that waiting connections have inherited; -1: unknown
  };
  void OnReadable(Watch& watch);
  void Admit(int fd, const sockaddr_storage& peer, const Watch& watch);
  void Arm();

  EventLoop* const loop_;
  ClientPlacement* const placement_;
  DescriptorBudget* const budget_;
  const std::function<bus::TlsContextPtr()> tls_context_;
  const std::function<bus::TopologyPtr()> topology_;
  std::vector<std::unique_ptr<Watch>> watches_;
  Timer again_;  // after running out of descriptors
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_LISTENER_H_
