// The connection of a flow: a descriptor, perhaps with TLS on it, and where a loop watches it. Used by one thread at a
// time: the loop does not touch it while it is lent.
#ifndef SKEIN_NODE_REPLICATION_WIRE_FLOW_CHANNEL_H_
#define SKEIN_NODE_REPLICATION_WIRE_FLOW_CHANNEL_H_

#include <sys/types.h>
#include <sys/uio.h>
#include <uv.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "bus/tls/tls.h"

namespace skein::node {

class FlowChannel {
 public:
  // Owns the descriptor, which does not block. `tls`: null if it speaks none.
  FlowChannel(int fd, std::unique_ptr<bus::TlsStream> tls) : fd_(fd), tls_(std::move(tls)) {}
  ~FlowChannel();
  FlowChannel(const FlowChannel&) = delete;
  FlowChannel& operator=(const FlowChannel&) = delete;

  int fd() const { return fd_; }
  // "ip:port" of the other end, or of this one; empty if it is gone.
  std::string Address(bool peer) const;
  bus::TlsStream* tls() const { return tls_.get(); }
  void set_tls(std::unique_ptr<bus::TlsStream> tls) { tls_ = std::move(tls); }
  // The caller owns the descriptor and the TLS stream from now on.
  std::pair<int, std::unique_ptr<bus::TlsStream>> Release() { return {std::exchange(fd_, -1), std::move(tls_)}; }
  // Bytes moved, 0 at the end of the stream (Read), or a negative errno; -EAGAIN: nothing now. Once a Write has failed,
  // Read gives what has arrived and then the end: who wants to know all of it reads on until there.
  ssize_t Read(void* to, size_t length);
  ssize_t Write(const iovec* pieces, size_t count);
  // Describes a result of Read or Write that has ended the connection.
  static const char* ErrorText(ssize_t result);
  // Writes as much as the socket accepts, and removes it from `output`. After an error it discards the rest: the peer
  // may have sent a reason before closing, so Read reports the end.
  void WriteBuffered(std::string* output);
  // Input that the descriptor does not tell of.
  bool has_pending() const { return tls_ != nullptr && tls_->pending() != 0; }
  // All of it, waiting; Unavailable after `timeout_ms` without any progress, Cancelled once `cancel` is set. A thread
  // that may wait.
  absl::Status WriteAll(std::string_view bytes, int64_t timeout_ms, const std::atomic<bool>& cancel);
  // The same, but asks `keep_waiting` every few milliseconds while the socket is full. Leaves the rest in `bytes`.
  absl::Status WriteWhile(std::string_view* bytes, int64_t timeout_ms, const std::atomic<bool>& cancel,
                          absl::FunctionRef<bool()> keep_waiting);
  // For how long those two have waited since the socket last took something.
  int64_t stalled_ms() const { return stalled_ms_; }
  // The bytes written since the last call. Any thread.
  uint64_t TakeWritten() { return written_.exchange(0, std::memory_order_relaxed); }
  // Ends both directions; whoever waits for the descriptor wakes. Any thread.
  void Cut();

 private:
  ssize_t WriteSome(const iovec* pieces, size_t count);

  int fd_;
  std::unique_ptr<bus::TlsStream> tls_;
  int64_t stalled_ms_ = 0;
  std::atomic<uint64_t> written_{0};
};

// Watches a descriptor on a loop. The loop's thread. Gone: no further call, before the descriptor is closed. An error
// on the descriptor counts as readable and writable, and is told again, until somebody reads as far as it, or arms 0.
class FlowWatch {
 public:
  FlowWatch() = default;
  ~FlowWatch() { Close(); }
  FlowWatch(const FlowWatch&) = delete;
  FlowWatch& operator=(const FlowWatch&) = delete;
  // False: the descriptor cannot be watched.
  bool Open(uv_loop_t* loop, int fd, std::function<void(int events)> on_ready);
  // UV_READABLE, UV_WRITABLE; 0: not at all.
  void Arm(int events);
  void Close();
  bool open() const { return handle_ != nullptr; }

 private:
  struct Handle {
    uv_poll_t poll;
    std::function<void(int)> on_ready;
    int armed = 0;
  };
  static void OnPoll(uv_poll_t* poll, int status, int ready);
  Handle* handle_ = nullptr;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_WIRE_FLOW_CHANNEL_H_
