// Where clients can connect: the sockets of bind, port, tls-port, sentinel-port, proxy-port and unixsocket.
// Any thread.
#ifndef SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_
#define SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "node/config/config.h"
#include "node/net/listen_socket.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ClientEndpoints {
 public:
  ~ClientEndpoints() { Close(); }

  // Call once. `any_port` selects free ports instead of the configured ones, for tests.
  absl::Status Open(const Config& config, bool any_port);
  // Whether Rebind has something to do.
  static bool Differ(const Config& a, const Config& b) {
    return a.bind != b.bind || a.port != b.port || a.tls_port != b.tls_port;
  }
  // Moves the TCP sockets from the addresses of `before` to those of `config`. After an error, the node still listens
  // on the previous addresses. Established connections are not affected.
  absl::Status Rebind(const Config& before, const Config& config);
  // Removes the socket file, and lets each socket close when the Listener no longer uses it. Rebind fails from then on.
  void Close();

  ListenSockets sockets() const;
  uint16_t port() const { return port_.load(std::memory_order_relaxed); }  // 0: none
  uint16_t tls_port() const { return tls_port_.load(std::memory_order_relaxed); }

 private:
  void SetTcp(ListenSockets plain, ListenSockets secure) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<uint16_t> port_{0}, tls_port_{0};
  mutable storage::Mutex mutex_;
  ListenSockets plain_ ABSL_GUARDED_BY(mutex_);
  ListenSockets secure_ ABSL_GUARDED_BY(mutex_);
  ListenSockets fixed_ ABSL_GUARDED_BY(mutex_);  // sentinel-port and proxy-port, which Rebind does not move
  ListenSockets local_ ABSL_GUARDED_BY(mutex_);
  std::string socket_file_ ABSL_GUARDED_BY(mutex_);
  ino_t socket_inode_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_
