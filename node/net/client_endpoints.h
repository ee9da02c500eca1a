// Where clients can connect: the sockets of bind, port, tls-port, sentinel-port, proxy-port and unixsocket.
// Any thread.
#ifndef SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_
#define SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <optional>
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
  // Whether the TCP sockets must move.
  static bool Differ(const Config& a, const Config& b) {
    return a.bind != b.bind || a.port != b.port || a.tls_port != b.tls_port;
  }
  // Binds the addresses of `config`. New connections to them wait until FinishMove or CancelMove. After a success, call
  // one of these two before starting another move. Meanwhile, a current socket whose port is needed stops listening.
  // After an error, the node still listens on the addresses of `before`. Established connections are never affected.
  absl::Status PrepareMove(const Config& before, const Config& config);
  void FinishMove();
  void CancelMove();
  // Removes the socket file, and lets each socket close when the Listener no longer uses it. Moves fail from then on.
  void Close();

  ListenSockets sockets() const;
  uint16_t port() const { return port_.load(std::memory_order_relaxed); }  // 0: none
  uint16_t tls_port() const { return tls_port_.load(std::memory_order_relaxed); }

 private:
  struct Move {
    ListenSockets plain, secure;  // the sockets after the move
    ListenSockets paused;         // current sockets that have stopped listening, because their port is needed
    ListenSockets retired;        // the other current sockets that the move replaces
    int backlog = 0;
  };

  void UndoMove() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetTcp(ListenSockets plain, ListenSockets secure) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<uint16_t> port_{0}, tls_port_{0};
  mutable storage::Mutex mutex_;
  ListenSockets plain_ ABSL_GUARDED_BY(mutex_);
  ListenSockets secure_ ABSL_GUARDED_BY(mutex_);
  ListenSockets fixed_ ABSL_GUARDED_BY(mutex_);  // sentinel-port and proxy-port, which never move
  ListenSockets local_ ABSL_GUARDED_BY(mutex_);
  std::optional<Move> move_ ABSL_GUARDED_BY(mutex_);
  std::string socket_file_ ABSL_GUARDED_BY(mutex_);
  ino_t socket_inode_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_ENDPOINTS_H_
