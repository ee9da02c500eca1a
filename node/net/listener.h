// Accepts client connections and spreads them over the loops. Lives on loop 0.
#ifndef SKEIN_NODE_NET_LISTENER_H_
#define SKEIN_NODE_NET_LISTENER_H_

#include <uv.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/tls/tls.h"
#include "node/net/admission.h"
#include "node/net/client_placement.h"
#include "node/runtime/timer.h"

namespace skein::node {

// A bound and listening socket. Closes it.
class ListenSocket {
 public:
  ListenSocket(int fd, bool tls) : fd_(fd), tls_(tls) {}
  ListenSocket(ListenSocket&& o) noexcept : fd_(o.fd_), tls_(o.tls_) { o.fd_ = -1; }
  ListenSocket& operator=(ListenSocket&&) = delete;
  ~ListenSocket();
  int fd() const { return fd_; }
  // Whoever calls owns it from now on.
  int Release() { return std::exchange(fd_, -1); }
  bool tls() const { return tls_; }  // its clients speak TLS
  uint16_t port() const;

 private:
  int fd_;
  bool tls_;
};

// Binds every address of `bind` ("*", "::*", an address; a leading '-' makes it optional) on `port`. An address that
// cannot be had is named in the error, as is one that is in use.
absl::StatusOr<std::vector<ListenSocket>> BindAll(const std::vector<std::string>& bind, uint16_t port, int backlog,
                                                  bool tls);

class Listener {
 public:
  // Before the loop runs. `tls_context` gives the certificates for a new connection.
  Listener(EventLoop* loop, ClientPlacement* placement, ClientLimiter* limiter,
           std::function<bus::TlsContextPtr()> tls_context, std::vector<ListenSocket> sockets);
  // Takes who is there, without the event loop.
  void Accept() {
    for (const auto& watch : watches_) OnReadable(*watch);
  }
  // Stops accepting; the descriptors close at once, the handles when the loop next runs.
  void Stop();

 private:
  struct Watch {
    explicit Watch(ListenSocket s) : socket(std::move(s)) {}
    ListenSocket socket;
    Listener* listener = nullptr;
    uv_poll_t poll;
  };
  void OnReadable(Watch& watch);
  void Admit(int fd, bool tls);
  void Arm();

  EventLoop* const loop_;
  ClientPlacement* const placement_;
  ClientLimiter* const limiter_;
  const std::function<bus::TlsContextPtr()> tls_context_;
  std::vector<std::unique_ptr<Watch>> watches_;
  Timer again_;  // after running out of descriptors
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_LISTENER_H_
