// Records when a node or the cluster became unavailable, so that each new connection does not have to wait for the same
// outage again. Times are monotonic milliseconds. Pure.
#ifndef SKEIN_NODE_FORWARD_OUTAGE_H_
#define SKEIN_NODE_FORWARD_OUTAGE_H_

#include <algorithm>
#include <cstdint>

namespace skein::node {

class Outage {
 public:
  void Update(bool down, int64_t now) { since_ = down ? std::min(since_, now) : INT64_MAX; }
  // Makes the outage count as old, because waiting will not end it.
  void MarkLasting() { since_ = INT64_MIN; }
  bool BeganBefore(int64_t time) const { return since_ < time; }

 private:
  int64_t since_ = INT64_MAX;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_OUTAGE_H_
