// Receives from several sockets, or sends to them, with one system call: by io_uring, or, where the kernel does not let
// us have it, with one call for each.
//
// Nothing is under way when a call returns: what would have to wait has ended with EAGAIN, as on any non-blocking
// socket. So descriptors may be closed and memory used again at once, and the next call may come from another thread.
#ifndef SKEIN_NODE_NET_SOCKET_BATCH_H_
#define SKEIN_NODE_NET_SOCKET_BATCH_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

struct io_uring;

namespace skein::node {

class SocketBatch {
 public:
  static constexpr size_t kMost = 16;  // transfers of one call

  struct Transfer {
    int fd;
    char* data;
    size_t length;       // at least 1
    ssize_t result = 0;  // bytes, 0 at the end of what is received, or the negative errno
  };

  SocketBatch();
  ~SocketBatch();

  // Asks the kernel for a ring, and tries it. 0, or the errno that says why there is none. When a ring is closed, the
  // kernel interrupts the system calls of all threads that have used it, this one included.
  int Open();
  // Whether several transfers take one system call.
  bool open() const { return ring_ != nullptr; }

  void Receive(std::span<Transfer> transfers) { Run(Way::kIn, transfers); }
  void Send(std::span<Transfer> transfers) { Run(Way::kOut, transfers); }

 private:
  enum class Way : uint8_t { kIn, kOut };
  struct Closer {
    void operator()(io_uring* ring) const;
  };

  void Run(Way way, std::span<Transfer> transfers);
  // 0, or why the ring can be used no longer; what it has not begun keeps its result.
  int RunByRing(Way way, std::span<Transfer> transfers);

  std::unique_ptr<io_uring, Closer> ring_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SOCKET_BATCH_H_
