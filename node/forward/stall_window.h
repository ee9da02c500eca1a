// Notices that a loop has stood still, for example because its process was frozen. Clients may have given up meanwhile
// and repeated their writes through another node. Times are monotonic milliseconds. Pure.
#ifndef SKEIN_NODE_FORWARD_STALL_WINDOW_H_
#define SKEIN_NODE_FORWARD_STALL_WINDOW_H_

#include <algorithm>
#include <cstdint>

namespace skein::node {

class StallWindow {
 public:
  // The loop is running, and will report again within `interval` unless it stalls.
  void NoteAlive(int64_t now, int64_t interval) {
    if (now >= overdue_at_) open_until_ = now + kOpenMs;
    overdue_at_ = now + std::max(kShortestStallMs, 2 * interval);
  }
  // Whether input that is read now may have waited through a stall.
  bool IsOpen(int64_t now) const { return now >= overdue_at_ || now < open_until_; }

 private:
  static constexpr int64_t kShortestStallMs = 1000;
  // This leaves time to accept the connections that were made during the stall.
  static constexpr int64_t kOpenMs = 1000;

  int64_t overdue_at_ = INT64_MAX, open_until_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_STALL_WINDOW_H_
