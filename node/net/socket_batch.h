// Receives from or sends to several sockets with one io_uring system call. Falls back to one call per socket if
// io_uring is unavailable.
//
// No operation is pending when a call returns: one that would block fails with EAGAIN, as on any non-blocking socket.
// Descriptors can therefore be closed and buffers reused at once, and the next call may come from another thread.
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
  static constexpr size_t kMaxTransfers = 16;  // transfers of one call

  struct Transfer {
    int fd;
    char* data;
    size_t length;       // at least 1
    ssize_t result = 0;  // bytes transferred, 0 at end of input, or a negative errno
  };

  SocketBatch();
  ~SocketBatch();

  // Creates and tests a ring. Returns 0 or an errno. When a ring is closed, the kernel interrupts the system calls of
  // all threads that have used it, including the caller of Open.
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
  // Returns 0, or an errno if the ring has become unusable. Transfers that were not started are left unchanged.
  int RunByRing(Way way, std::span<Transfer> transfers);

  std::unique_ptr<io_uring, Closer> ring_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SOCKET_BATCH_H_
