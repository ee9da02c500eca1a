#include "node/net/socket_batch.h"

#include <errno.h>
#include <glog/logging.h>
#include <liburing.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <limits>

namespace skein::node {
namespace {

// No call returns it.
constexpr ssize_t kUndone = std::numeric_limits<ssize_t>::min();
// What one transfer of a ring can be told to move.
constexpr size_t kLongest = 1u << 30;

}  // namespace

void SocketBatch::Closer::operator()(io_uring* ring) const {
  io_uring_queue_exit(ring);
  delete ring;
}

SocketBatch::SocketBatch() = default;
SocketBatch::~SocketBatch() = default;

int SocketBatch::Open() {
  auto ring = std::make_unique<io_uring>();
  // No flags: those that bind a ring to its thread save nothing here.
  if (const int error = io_uring_queue_init(kMaxTransfers, ring.get(), 0); error != 0) return -error;
  ring_.reset(ring.release());
  // A kernel may know rings, but not these transfers, or keep one that would have to wait.
  int pair[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
    const int error = errno;
    ring_.reset();
    return error;
  }
  char byte = 'x';
  Transfer out[] = {{pair[0], &byte, 1}}, in[] = {{pair[1], &byte, 1}, {pair[0], &byte, 1}};
  const bool ran = RunByRing(Way::kOut, out) == 0 && RunByRing(Way::kIn, in) == 0;
  const bool works = ran && out[0].result == 1 && in[0].result == 1 && in[1].result == -EAGAIN;
  if (!works) ring_.reset();
  close(pair[0]);
  close(pair[1]);
  return works ? 0 : EOPNOTSUPP;
}

void SocketBatch::Run(Way way, std::span<Transfer> transfers) {
  for (Transfer& t : transfers) t.result = kUndone;
  if (ring_ != nullptr && transfers.size() > 1) {
    if (const int error = RunByRing(way, transfers); error != 0) {
      LOG(WARNING) << "io_uring failed (" << std::strerror(error)
                   << "): switching to separate system calls for each client";
      ring_.reset();
    }
  }
  for (Transfer& t : transfers) {
    if (t.result != kUndone) continue;
    t.result = way == Way::kIn ? recv(t.fd, t.data, t.length, MSG_DONTWAIT)
                               : send(t.fd, t.data, t.length, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (t.result < 0) t.result = -errno;
  }
}

int SocketBatch::RunByRing(Way way, std::span<Transfer> transfers) {
  CHECK_LE(transfers.size(), kMaxTransfers);
  for (size_t i = 0; i < transfers.size(); ++i) {
    const Transfer& t = transfers[i];
    io_uring_sqe* const entry = io_uring_get_sqe(ring_.get());
    const size_t length = std::min(t.length, kLongest);
    if (way == Way::kIn) {
      io_uring_prep_recv(entry, t.fd, t.data, length, MSG_DONTWAIT);
    } else {
      io_uring_prep_send(entry, t.fd, t.data, length, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    io_uring_sqe_set_data64(entry, i);
  }
  size_t taken = 0, ended = 0;
  // With MSG_DONTWAIT each ends while it is submitted. The kernel takes fewer than it is given if memory is short.
  while (ended < transfers.size()) {
    const int result = io_uring_submit(ring_.get());
    if (result == -EINTR) continue;
    if (result > 0) taken += result;
    unsigned head, now = 0;
    io_uring_cqe* entry;
    io_uring_for_each_cqe(ring_.get(), head, entry) {
      transfers[io_uring_cqe_get_data64(entry)].result = entry->res;
      ++now;
    }
    io_uring_cq_advance(ring_.get(), now);
    ended += now;
    if (result > 0 && ended == taken) continue;
    // What has been taken and has not ended may still move bytes: that connection is lost.
    for (Transfer& t : transfers.first(taken)) {
      if (t.result == kUndone) t.result = -EIO;
    }
    return result < 0 ? -result : EIO;
  }
  return 0;
}

}  // namespace skein::node
