// Listening sockets, TCP and Unix. Any thread.
#ifndef SKEIN_NODE_NET_LISTEN_SOCKET_H_
#define SKEIN_NODE_NET_LISTEN_SOCKET_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/config/start.h"

namespace skein::node {

// A bound and listening socket. Closes it.
class ListenSocket {
 public:
  ListenSocket(int fd, bool tls) : fd_(fd), tls_(tls) {}
  ListenSocket(ListenSocket&& o) noexcept : fd_(o.fd_), tls_(o.tls_), sentinel_(o.sentinel_), proxy_(o.proxy_) {
    o.fd_ = -1;
  }
  ListenSocket& operator=(ListenSocket&&) = delete;
  ~ListenSocket();
  int fd() const { return fd_; }
  // Whoever calls owns it from now on.
  int Release() { return std::exchange(fd_, -1); }
  bool tls() const { return tls_; }  // its clients speak TLS
  uint16_t port() const;
  // It is sentinel-port, on which sentinel-tls decides about TLS.
  bool sentinel() const { return sentinel_; }
  void MarkSentinel() { sentinel_ = true; }
  // Likewise, proxy-port and proxy-tls.
  bool proxy() const { return proxy_; }
  void MarkProxy() { proxy_ = true; }

 private:
  int fd_;
  bool tls_;
  bool sentinel_ = false, proxy_ = false;
};

// Shared by ClientEndpoints and the Listener, which learns of a change later.
using ListenSockets = std::vector<std::shared_ptr<const ListenSocket>>;

// Binds every address of `bind` ("*", "::*", an address; a leading '-' makes it optional) on `port`. An address that
// cannot be had is named in the error, as is one that is in use.
absl::StatusOr<std::vector<ListenSocket>> BindAll(const std::vector<std::string>& bind, uint16_t port, int backlog,
                                                  bool tls);

// Replaces a socket file that nothing listens on. No client can connect before the mode and group are set. The caller
// removes the file.
absl::StatusOr<ListenSocket> BindUnix(const UnixSocketOptions& options, int backlog);

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_LISTEN_SOCKET_H_
