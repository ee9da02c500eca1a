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

// Owns a bound, listening socket.
class ListenSocket {
 public:
  ListenSocket(int fd, bool tls) : fd_(fd), tls_(tls) {}
  ListenSocket(ListenSocket&& o) noexcept : fd_(o.fd_), tls_(o.tls_), sentinel_(o.sentinel_), proxy_(o.proxy_) {
    o.fd_ = -1;
  }
  ListenSocket& operator=(ListenSocket&&) = delete;
  ~ListenSocket();
  int fd() const { return fd_; }
  // Transfers ownership of the descriptor to the caller.
  int Release() { return std::exchange(fd_, -1); }
  bool tls() const { return tls_; }  // its clients speak TLS
  uint16_t port() const;
  // Whether this is sentinel-port, whose use of TLS depends on sentinel-tls.
  bool sentinel() const { return sentinel_; }
  void MarkSentinel() { sentinel_ = true; }
  // Whether this is proxy-port, whose use of TLS depends on proxy-tls.
  bool proxy() const { return proxy_; }
  void MarkProxy() { proxy_ = true; }

 private:
  int fd_;
  bool tls_;
  bool sentinel_ = false, proxy_ = false;
};

// Shared by ClientEndpoints and the Listener, which learns of a change later.
using ListenSockets = std::vector<std::shared_ptr<const ListenSocket>>;

// Binds every address of `bind` ("*", "::*" or an IP address; a leading '-' makes it optional) on `port`. The error
// names the address that is unavailable or in use.
absl::StatusOr<std::vector<ListenSocket>> BindAll(const std::vector<std::string>& bind, uint16_t port, int backlog,
                                                  bool tls);

// Replaces a socket file that nothing listens on. No client can connect before the mode and group are set. The caller
// removes the file.
absl::StatusOr<ListenSocket> BindUnix(const UnixSocketOptions& options, int backlog);

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_LISTEN_SOCKET_H_
