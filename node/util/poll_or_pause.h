// A poll that cannot make its caller spin.
#ifndef SKEIN_NODE_UTIL_POLL_OR_PAUSE_H_
#define SKEIN_NODE_UTIL_POLL_OR_PAUSE_H_

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <span>

namespace skein::node {

// poll fails at once if it is given more descriptors than RLIMIT_NOFILE allows, which happens when the limit is lowered
// while they are open. This function then pauses briefly, and asks for each descriptor separately.
inline int PollOrPause(std::span<pollfd> watched, int timeout_ms) {
  constexpr int kPauseMs = 20;
  int ready = poll(watched.data(), watched.size(), timeout_ms);
  if (ready >= 0 || errno != EINVAL) return ready;
  poll(nullptr, 0, std::min(timeout_ms, kPauseMs));
  ready = 0;
  for (pollfd& one : watched) ready += poll(&one, 1, 0) > 0 ? 1 : 0;
  return ready;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_POLL_OR_PAUSE_H_
